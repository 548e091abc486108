import { EventEmitter } from 'node:events';
import type { Consumer } from '../demo/consumer.ts';
import type { WriteLog } from '../demo/write-log.ts';
import type { SandboxCluster } from './cluster.ts';
import type { PostgresServer } from './postgres-server.ts';
import type { Sandbox } from './processes.ts';

interface Activities {
  cluster: [SandboxCluster, Sandbox];
  writer: [WriteLog];
  consumer: [Consumer];
  promotion: [PostgresServer];
}

/** Announces what a test starts, so that the verdict covers it without the test's help. Outside vitest nothing listens. */
export const activity = new EventEmitter<Activities>();
