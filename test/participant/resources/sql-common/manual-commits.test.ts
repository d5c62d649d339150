import { expect, test } from "vitest";
import { partId } from "../../../../participant/resources/external/parts.ts";
import { ManualCommits } from "../../../../participant/resources/sql-common/manual-commits.ts";

function watched() {
  const reported: string[] = [];
  return { reported, commits: new ManualCommits((transaction: string) => void reported.push(transaction)) };
}

test("only a mark that neither the journal nor this process explains is reported, and only once", () => {
  const { commits, reported } = watched();
  commits.mayHaveCommitted = (transaction) => transaction === "known";
  const marks = ["known", partId("known", 1), "ended", "ended later", partId("manual", 1)];
  commits.onEnded("ended");
  commits.beforeDeleting(["before the listing"]);
  commits.onListed(marks, new Set(["ended"]));
  commits.onEnded("ended later");
  commits.beforeDeleting(marks);
  commits.onListed(marks, new Set());
  commits.beforeDeleting(marks);
  expect(reported).toEqual(["manual"]);
});

test("without a journal to ask, no mark is reported", () => {
  const { commits, reported } = watched();
  commits.onListed(["any"], new Set());
  commits.beforeDeleting(["any"]);
  expect(reported).toEqual([]);
});
