#!/usr/bin/env node
// Node.js 12, which Debian 11 and Ubuntu 22.04 have, must be able to run this file, so that it can report the missing version.
// Everything else is imported only on a newer one.

const needed = [20, 19] as const;
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);

if (major > needed[0] || (major === needed[0] && minor >= needed[1])) {
  void import('./bundle.ts').then(({ loadBundle }) => loadBundle().run());
} else {
  console.error(
    `slotkeeper needs Node.js ${needed.join('.')} or later; this is ${process.version} (${process.execPath}).`,
  );
  process.exitCode = 1;
}
