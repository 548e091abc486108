import type { SettingsReport } from '../../../domain/managed.ts';
import { ServerError } from '../../../postgres/port.ts';

/** The configuration was applied, except for the settings that the report objects to. */
export class SettingsError extends ServerError {
  readonly report: SettingsReport;

  constructor(report: SettingsReport) {
    super(`configure the server: ${report.objections.map(({ what }) => what).join('; ')}`, 'refused', null);
    this.report = report;
  }
}

/** An invalid setting is a result. As a failure, its back-off would delay changes of the synchronous standbys. */
export function reportOrThrow(error: unknown): SettingsReport {
  if (error instanceof SettingsError) return error.report;
  throw error;
}
