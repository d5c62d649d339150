/**
 * Lets the requests of a Spring Boot application on PostgreSQL or MySQL join nemcon's transactions.
 * The package configures itself, and {@link invalid.nemcon.Nemcon} has its calls.
 */
package invalid.nemcon;
