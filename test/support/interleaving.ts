import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Long files must start well before the end of the run, or cores would be idle. These have started after such a share of all files. */
const shares: Readonly<Record<string, number>> = { long: 0.7, cluster: 0.85 };

/**
 * By default vitest runs one suite after the other, so that files with several clusters, a browser or a JVM run together and
 * overload the machine. This spreads them evenly between the files of the other suites.
 */
export class Interleaving extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const groupOf = ({ project }: TestSpecification): number => project.config.sequence.groupOrder;
    const streams = new Map<string, TestSpecification[]>();
    for (const file of await super.sort(files)) {
      const stream =
        groupOf(file) === 1 ? 'serverless' : file.moduleId.includes('/test/suites/') ? 'long' : file.project.name;
      streams.set(stream, [...(streams.get(stream) ?? []), file]);
    }
    return [...streams]
      .flatMap(([stream, all]) =>
        all.map((file, index) => ({ file, at: (index / all.length) * (shares[stream] ?? 1) })),
      )
      .sort((one, other) => groupOf(one.file) - groupOf(other.file) || one.at - other.at)
      .map(({ file }) => file);
  }
}
