// Holds a network with a daemon on one host until it is killed. It prints what must then disappear.

import { Sandbox } from '../../sandbox/processes.ts';
import { childrenOf } from '../../sandbox/system.ts';
import { Network } from './network.ts';

const sandbox = await Sandbox.open();
const network = await Network.build(sandbox, ['n1']);
await (
  await network.spawn('n1', 'daemon', { command: 'setsid', args: ['--fork', 'sleep', '600'] })
).exited;
const { pid } = network.machine('n1');
console.log(JSON.stringify({ folder: sandbox.folder, pids: [pid, ...(await childrenOf(pid))] }));
