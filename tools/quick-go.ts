/** The tests' Go programs run for seconds. Without optimization they take a third less time to compile. */
export const QUICK_GO = {
  GOFLAGS: `${process.env["GOFLAGS"] ?? ""} '-gcflags=all=-N -l -dwarf=false'`,
  CGO_ENABLED: "0",
};
