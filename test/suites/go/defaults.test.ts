import { bothOf, describeDefaults } from "../../contract/defaults.ts";
import { buildGo } from "../../support/stacks/go/build.ts";

describeDefaults("go", bothOf(buildGo));
