package invalid.nemcon;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * The container's session as it was before the request. The handler works on the real one, which is
 * its mutex.
 */
final class ContainerSession {
  private static final Log LOG = LogFactory.getLog(ContainerSession.class);

  private final HttpServletRequest request;

  /**
   * Tomcat's resources, which lead to its manager of sessions. They are null in another container.
   */
  private final Object tomcatResources;

  private final HttpSession original;
  private final Map<String, SavedValue> saved = new HashMap<>();
  private final Set<String> changedNames = new HashSet<>();
  private String originalId;
  private int originalTimeoutSeconds;

  /** The id that this request has last given the original session. */
  private String currentId;

  private boolean isInvalidated;
  private boolean hasAnotherTimeout;
  private HttpSession created;

  ContainerSession(HttpServletRequest request) {
    this.request = request;
    tomcatResources = Tomcat.resourcesOf(request);
    original = request.getSession(false);
    if (original == null) {
      return;
    }
    originalId = original.getId();
    currentId = originalId;
    originalTimeoutSeconds = original.getMaxInactiveInterval();
    attributesOf(original).forEach((name, value) -> saved.put(name, SavedValue.of(value)));
  }

  /** Only the request's own logout is undone, and never that of a concurrent request. */
  void noteInvalidation(HttpSession session) {
    if (session.getId().equals(currentId)) {
      isInvalidated = true;
    }
  }

  void noteRenewal(HttpSession session, String formerId) {
    if (formerId.equals(currentId)) {
      currentId = session.getId();
    }
  }

  /** Runs when the handler has ended, so that what other requests change afterwards stays. */
  void findChanges() {
    var current = request.getSession(false);
    if (current == null) {
      return;
    }
    if (original == null || !current.getId().equals(original.getId())) {
      created = current;
      return;
    }
    var attributes = attributesOf(current);
    changedNames.addAll(saved.keySet());
    changedNames.addAll(attributes.keySet());
    changedNames.removeIf(
        name -> saved.containsKey(name) && saved.get(name).isStill(attributes.get(name)));
    hasAnotherTimeout = current.getMaxInactiveInterval() != originalTimeoutSeconds;
  }

  boolean hasChanged() {
    return hasAnotherId() || hasAnotherTimeout || !changedNames.isEmpty();
  }

  boolean hasAnotherId() {
    return created != null || isInvalidated || !Objects.equals(currentId, originalId);
  }

  void restore() {
    try {
      if (isInvalidated) {
        restoreAttributes(recreate(), saved.keySet());
      } else if (original != null) {
        restoreAttributes(original, changedNames);
        if (!currentId.equals(originalId)) {
          restoreId();
        }
      }
      if (created != null) {
        created.invalidate();
      }
    } catch (IOException | ReflectiveOperationException | RuntimeException error) {
      LOG.warn("The session could not be put back as it was before the request.", error);
    }
  }

  private void restoreAttributes(HttpSession session, Set<String> names)
      throws IOException, ClassNotFoundException {
    session.setMaxInactiveInterval(originalTimeoutSeconds);
    for (var name : names) {
      session.setAttribute(name, saved.containsKey(name) ? saved.get(name).restored() : null);
    }
  }

  private HttpSession recreate() throws ReflectiveOperationException {
    var session = Reflection.callByName(tomcatManager(), "createSession", originalId);
    Reflection.callByName(session, "setNew", false);
    return (HttpSession) Reflection.callByName(session, "getSession");
  }

  private void restoreId() throws ReflectiveOperationException {
    var manager = tomcatManager();
    var session = Reflection.callByName(manager, "findSession", currentId);
    if (session != null) {
      Reflection.callByName(manager, "changeSessionId", session, originalId);
    }
  }

  /** The servlet API has no way to give a session a chosen id. */
  private Object tomcatManager() throws ReflectiveOperationException {
    if (tomcatResources == null) {
      throw new IllegalStateException("Only Tomcat can give a session its former id.");
    }
    return Reflection.callByName(
        Reflection.callByName(tomcatResources, "getContext"), "getManager");
  }

  private static Map<String, Object> attributesOf(HttpSession session) {
    var attributes = new HashMap<String, Object>();
    try {
      for (var name : Collections.list(session.getAttributeNames())) {
        attributes.put(name, session.getAttribute(name));
      }
    } catch (IllegalStateException invalidatedMeanwhile) {
      attributes.clear();
    }
    return attributes;
  }
}
