package invalid.nemcon;

import io.grpc.InternalConfigurator;
import io.grpc.InternalConfiguratorRegistry;
import io.grpc.InternalManagedChannelBuilder;
import io.grpc.ManagedChannelBuilder;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Gives every channel of the process its {@link GrpcCalls}, since a channel without it would commit
 * alone, and nobody would notice. gRPC's list of configurators can be set only once, and
 * OpenTelemetry's registerGlobal needs that turn. So this class adds itself to the list's field.
 */
final class GrpcChannels implements InternalConfigurator, BeanPostProcessor {
  private static final GrpcChannels CONFIGURATOR = new GrpcChannels();

  /**
   * gRPC loads its name resolvers when its first channel is being built, which may precede Spring.
   * It finds this class through META-INF/services, for which it has to be public.
   */
  public static final class BeforeFirstChannel extends NameResolverProvider {
    /** Adds the configurator. */
    public BeforeFirstChannel() {
      install();
    }

    @Override
    protected boolean isAvailable() {
      return false;
    }

    @Override
    protected int priority() {
      return 0;
    }

    @Override
    public NameResolver newNameResolver(URI target, NameResolver.Args arguments) {
      return null;
    }

    @Override
    public String getDefaultScheme() {
      return "nemcon";
    }
  }

  @Override
  @SuppressWarnings({"unchecked", "rawtypes"})
  public void configureChannelBuilder(ManagedChannelBuilder<?> builder) {
    InternalManagedChannelBuilder.interceptWithTarget(
        (ManagedChannelBuilder) builder, GrpcCalls::new);
  }

  /** A bean may have replaced the list. */
  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    install();
    return bean;
  }

  private static void install() {
    var loader = InternalConfiguratorRegistry.class.getClassLoader();
    var type = ClassUtils.resolveClassName("io.grpc.ConfiguratorRegistry", loader);
    var getter = ReflectionUtils.findMethod(type, "getDefaultRegistry");
    ReflectionUtils.makeAccessible(getter);
    var registry = ReflectionUtils.invokeMethod(getter, null);
    synchronized (registry) {
      var fields = new DirectFieldAccessor(registry);
      var all = new ArrayList<Object>((List<?>) fields.getPropertyValue("configurators"));
      if (!all.contains(CONFIGURATOR)) {
        all.add(CONFIGURATOR);
        fields.setPropertyValue("configurators", List.copyOf(all));
      }
    }
  }
}
