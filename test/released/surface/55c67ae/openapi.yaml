# Written from release 55c67ae by tools/snapshot-release.ts. Never edit it.
members: {}
