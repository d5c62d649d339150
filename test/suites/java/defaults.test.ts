import { bothOf, describeDefaults } from "../../contract/defaults.ts";
import { buildSpring } from "../../support/stacks/spring/build.ts";

describeDefaults("spring", bothOf(buildSpring));
