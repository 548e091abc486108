#!/usr/bin/env node
// Node.js 12, which Debian 11 and Ubuntu 22.04 have, must be able to run this file, so that it can report the missing version.
// Everything else is imported only on a newer one.

const needed = 26;

if (Number.parseInt(process.versions.node, 10) >= needed) {
  void import('./bundle.ts').then(({ loadBundle }) => loadBundle().run());
} else {
  console.error(`slotkeeper needs Node.js ${needed} or later; this is ${process.version} (${process.execPath}).`);
  process.exitCode = 1;
}
