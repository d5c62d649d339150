package invalid.nemcon;

/**
 * The application event for a request with a ticket whose answer has the header Nemcon-Failure. It
 * has no row data and no ticket.
 *
 * @param reason one of nemcon's stable reasons, such as CONFLICT
 * @param detail for people
 * @param transaction its id, or null for a malformed ticket
 */
public record RequestFailedEvent(String reason, String detail, String transaction) {}
