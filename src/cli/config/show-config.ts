import type { AccessOptions } from '../../config/cluster-access.ts';
import { yamlText } from '../../config/yaml/output.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { mistakes, problemLines } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * `slotkeeper show-config`: the cluster configuration as YAML, or as JSON. An invalid one is shown too, with its
 * mistakes on standard error.
 */
export function showConfig(options: AccessOptions & { readonly json: boolean }, terminal: Terminal): Promise<ExitCode> {
  return withCluster(options, terminal, ({ config, configProblems, names, keys }) => {
    if (config === null) {
      terminal.err(`slotkeeper: there is no cluster configuration (key ${names.config}); create one with edit-config`);
      return exitCodes.failure;
    }
    const raw = config.value ?? '';
    const wrong = configProblems.some(({ severity }) => severity === 'error');
    terminal.out(options.json ? raw : asYaml(raw));
    if (configProblems.length > 0) {
      const kept = keys.config?.value?.invalidSlots === undefined ? 'configuration' : 'declarations of these slots';
      if (wrong) terminal.err(`slotkeeper: ${mistakes(configProblems)}; agents keep using the last valid ${kept}`);
      for (const line of problemLines(configProblems)) terminal.err(line);
    }
    return wrong ? exitCodes.badConfiguration : exitCodes.ok;
  });
}

/** Invalid JSON is shown unchanged. */
function asYaml(raw: string): string {
  const document = parseConfigDocument(raw);
  return document === null ? raw : configText(document);
}

/** A configuration in the form in which it is shown and edited. */
export function configText(config: unknown): string {
  return yamlText(config);
}
