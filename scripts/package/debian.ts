// What the .deb has in addition to the files of every package.

import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { gzipSync } from 'node:zlib';
import { run } from '../../test/sandbox/run.ts';
import { kibibytesBelow, put } from './tree.ts';

export interface DebianPackage {
  readonly version: string;
  readonly architecture: string;
  readonly summary: string;
  readonly description: string;
}

/** The files of `deb/`, with their places and modes. */
const places: Readonly<Record<string, readonly [path: string, mode?: number]>> = {
  conffiles: ['DEBIAN/conffiles'],
  postinst: ['DEBIAN/postinst', 0o755],
  prerm: ['DEBIAN/prerm', 0o755],
  postrm: ['DEBIAN/postrm', 0o755],
  'lintian-overrides': ['usr/share/lintian/overrides/slotkeeper'],
  'postgresql.conf': ['usr/lib/systemd/system/postgresql@.service.d/slotkeeper.conf'],
  'slotkeeper-reset-failed@.service': ['usr/lib/systemd/system/slotkeeper-reset-failed@.service'],
};

/** Debian requires an address, and the project has none. Whoever builds the package can give theirs in Debian's usual variables. */
const maintainer = `${process.env['DEBFULLNAME'] ?? 'The slotkeeper authors'} <${process.env['DEBEMAIL'] ?? 'nobody@slotkeeper.invalid'}>`;

const otherLicences = `The package includes Node.js and libraries from npm, under their own licenses:
see /usr/lib/slotkeeper/LICENSE.node, and each library's directory in
/usr/lib/slotkeeper/node_modules. Node.js's license includes the Apache License
2.0, which is also in /usr/share/common-licenses/Apache-2.0.
`;

export async function addDebianFiles(tree: string, about: DebianPackage): Promise<void> {
  for (const [name, [path, mode]] of Object.entries(places))
    await put(tree, path, await readFile(new URL(`deb/${name}`, import.meta.url)), mode);
  // Debian does not allow these leftovers of a library's repository.
  await run('find', [tree, '(', '-name', '.npmignore', '-o', '-name', '.gitattributes', ')', '-delete']);
  const licence = await readFile(new URL('../../LICENSE', import.meta.url), 'utf8');
  await put(tree, 'usr/share/doc/slotkeeper/copyright', `${licence}\n${otherLicences}`);
  await put(tree, 'usr/share/doc/slotkeeper/changelog.gz', gzipSync(changelog(about.version), { level: 9 }));
  const fields = {
    Package: 'slotkeeper',
    Version: about.version,
    Architecture: about.architecture,
    Section: 'database',
    Priority: 'optional',
    Maintainer: maintainer,
    'Installed-Size': String(await kibibytesBelow(tree)),
    // `setpriv` is part of util-linux from that version on.
    Depends: 'libc6 (>= 2.28), libstdc++6, libgcc-s1 | libgcc1, libatomic1, util-linux (>= 2.32)',
    // Without it the agent may not restart a server by systemd.
    Recommends: 'polkitd | policykit-1',
    Suggests: 'postgresql, consul',
    Description: `${about.summary}${about.description.replaceAll(/(.{1,76})(?: |$)/g, '\n $1')}`,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  await put(tree, 'DEBIAN/control', lines.join(''));
}

function changelog(version: string): string {
  const epoch = process.env['SOURCE_DATE_EPOCH'];
  const date = epoch === undefined ? new Date() : new Date(Number(epoch) * 1000);
  return `slotkeeper (${version}) stable; urgency=medium

  * Version ${version}. For what to check before an upgrade, see
    /usr/share/doc/slotkeeper/docs/upgrade-slotkeeper.md.

 -- ${maintainer}  ${date.toUTCString().replace('GMT', '+0000')}
`;
}
