import { describe } from "vitest";
import { isFrameworkMissing } from "../../../orm/frameworks/launch.ts";
import { testCopiedRecipe } from "./copied.ts";

describe.skipIf(isFrameworkMissing("rails"))("rails", () => {
  testCopiedRecipe("rails");
});
