/** What `nemcon bench` has written to stderr beside its estimate and its progress. */
export function withoutProgress(stderr: string): string {
  return stderr.replaceAll(
    /^(This takes |(rate|coordinators|takeover|log|serve|databases|profile): |starting|\d+ of \d+ ).*\n/gm,
    "",
  );
}
