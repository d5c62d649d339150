import { CLOSED, describeDefaults, PARTLY_OPEN } from "../../contract/defaults.ts";
import { FRAMEWORKS, startApplication } from "../../support/frameworks/launch.ts";

const ONE_SNAPSHOT = {
  rails: { "config/initializers/nemcon.rb": "Rails.configuration.nemcon.one_snapshot = true" },
  laravel: { "config/nemcon.php": "<?php return ['one_snapshot' => true];" },
};

for (const framework of FRAMEWORKS)
  describeDefaults(framework, (database, sidecar) => {
    const start = (env: object, files = {}) =>
      startApplication(framework, database, sidecar, { env: { ...env }, files });
    return Promise.all([start(CLOSED), start(PARTLY_OPEN, ONE_SNAPSHOT[framework])]);
  });
