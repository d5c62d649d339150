/** The starter for Spring Boot as an artifact. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");

test("the header and the pages name the version of the artifact", () => {
  const versionIn = (file: string) =>
    /nemcon-spring-boot-starter(?:\/|<\/artifactId>\s*<version>)([\d.]+)/.exec(read(file))?.[1];
  const files = ["java/src/main/java/invalid/nemcon/IncomingCall.java", "java/README.md", "docs/start/spring.md"];
  expect(files.map(versionIn)).toEqual(files.map(() => versionIn("java/pom.xml")!));
  expect(read("java/LICENSE")).toBe(read("LICENSE"));
});
