import { testCopiedRecipe } from "./copied.ts";

testCopiedRecipe("rails");
