package invalid.nemcon;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.ConfigurableObjectInputStream;

/**
 * An attribute with its serialized state, since a handler may change it in place. Objects that are
 * not Serializable, such as the services in a session-scoped bean, are kept by reference. The bytes
 * are null if serialization fails.
 */
record SavedValue(Object value, byte[] bytes, List<Object> references, ClassLoader loader) {
  private static final Log LOG = LogFactory.getLog(SavedValue.class);

  private record Reference(int index) implements Serializable {}

  static SavedValue of(Object value) {
    var references = new ArrayList<Object>();
    var loader = Thread.currentThread().getContextClassLoader();
    try {
      return new SavedValue(value, serialize(value, references), references, loader);
    } catch (IOException | RuntimeException error) {
      LOG.debug("A change within this attribute of the session can't be undone.", error);
      return new SavedValue(value, null, references, loader);
    }
  }

  boolean isStill(Object current) {
    if (current != value) {
      return false;
    }
    if (bytes == null) {
      return true;
    }
    var now = of(value);
    if (!Arrays.equals(bytes, now.bytes)) {
      return false;
    }
    for (var at = 0; at < references.size(); at++) {
      if (references.get(at) != now.references.get(at)) {
        return false;
      }
    }
    return true;
  }

  /**
   * Returns the object itself if its state is unchanged, and otherwise a copy with the saved state.
   */
  Object restored() throws IOException, ClassNotFoundException {
    if (isStill(value)) {
      return value;
    }
    var input =
        new ConfigurableObjectInputStream(new ByteArrayInputStream(bytes), loader) {
          {
            enableResolveObject(true);
          }

          @Override
          protected Object resolveObject(Object object) {
            return object instanceof Reference reference
                ? references.get(reference.index())
                : object;
          }
        };
    return input.readObject();
  }

  private static byte[] serialize(Object value, List<Object> references) throws IOException {
    var bytes = new ByteArrayOutputStream();
    var output =
        new ObjectOutputStream(bytes) {
          {
            enableReplaceObject(true);
          }

          @Override
          protected Object replaceObject(Object object) {
            if (object instanceof Serializable) {
              return object;
            }
            references.add(object);
            return new Reference(references.size() - 1);
          }
        };
    output.writeObject(value);
    output.flush();
    return bytes.toByteArray();
  }
}
