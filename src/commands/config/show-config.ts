import { shell } from '../../base/command.ts';
import { printable } from '../../base/printable.ts';
import { configIn, documentOf, invalidSlotsIn } from '../../cluster/config.ts';
import { judgeSlotKeys } from '../../cluster/slot-keys.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { isEmptyConfig } from '../../config/slot-removal.ts';
import { yamlText } from '../../config/yaml/output.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import { issueText, type KeyVerdict } from '../../domain/config-status.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { mistakes, problemLines } from '../failure.ts';
import { verbatim, type Terminal } from '../terminal/terminal.ts';
import { rememberedConfig, type RememberedConfig } from './remembered-config.ts';

/**
 * `slotkeeper show-config`: the key `config` as YAML, or as JSON. An invalid one is shown too, with its errors on standard error.
 * Slot keys are never part of the document that is printed, so that `edit-config --replace` does not copy them into it.
 */
export function showConfig(options: AccessOptions & { readonly json: boolean }, terminal: Terminal): Promise<ExitCode> {
  return withCluster(options, terminal, async ({ access, configProblems, names, keys, isNew, isConfigLost }) => {
    if (isNew || isConfigLost) {
      const remembered = await rememberedConfig(keys, access.rest, terminal.stop);
      if (remembered !== null)
        verbatim(terminal).out(options.json ? JSON.stringify(remembered.document) : configText(remembered.document));
      const advice = isNew
        ? `${sentenceOf({ code: 'no_keys' })}. For a new cluster, create one with edit-config`
        : restoreAdvice(remembered, names.config);
      terminal.err(printable(`slotkeeper: there is no cluster configuration (key ${names.config}); ${advice}`));
      return exitCodes.failure;
    }
    const raw = keys.config === null ? '{}' : (keys.configText ?? '');
    const wrong = configProblems.some(({ severity }) => severity === 'error');
    verbatim(terminal).out(options.json ? raw : asYaml(raw));
    if (keys.config === null) terminal.err(`The key ${names.config} has never been written, so the defaults apply`);
    const verdicts = [...verdictsIn(keys)];
    for (const [path, { state }] of verdicts) {
      const slot = keys.slotKeys.get(path)?.slot ?? null;
      const line = printable(`${names.prefix}${path} (${state})${slot === null ? '' : `: ${JSON.stringify(slot)}`}`);
      if (options.json) terminal.err(line);
      else terminal.out(`# ${line}`);
    }
    if (configProblems.length > 0) {
      const kept = invalidSlotsIn(keys).size === 0 ? 'configuration' : 'declarations of these slots';
      if (wrong) terminal.err(`slotkeeper: ${mistakes(configProblems)}; agents keep using the last valid ${kept}`);
      for (const line of problemLines(configProblems)) terminal.err(line);
    }
    for (const [path, { issues }] of verdicts)
      for (const issue of issues) terminal.err(printable(`${issue.severity}: ${path}: ${issueText(issue)}`));
    const isRejected = verdicts.some(([, { state }]) => state === 'rejected');
    return wrong || isRejected ? exitCodes.badConfiguration : exitCodes.ok;
  });
}

function restoreAdvice(remembered: RememberedConfig | null, key: string): string {
  if (remembered === null)
    return 'no agent that answers remembers one, so write a complete one with edit-config --replace FILE';
  // `--replace` refuses an empty document.
  const how = isEmptyConfig(remembered.document)
    ? `run ${shell`consul kv put ${key} ${'{}'}`.text}`
    : 'save this output in a file, and run edit-config --replace FILE';
  return `these are the last valid values that ${remembered.member} remembers. To restore them, ${how}`;
}

/** The agents' verdict on a version comes first, because a command knows neither their mode nor their last good values. */
function verdictsIn(keys: ClusterKeys): ReadonlyMap<string, KeyVerdict> {
  const own = judgeSlotKeys(keys, { document: documentOf(configIn(keys)), documentText: keys.configText }).verdicts;
  const status = keys.configStatus?.value;
  const written = status?.document.modifyIndex === (keys.config?.modifyIndex ?? 0) ? status.slotKeys : undefined;
  return new Map(
    [...own].map(([path, verdict]) => {
      const theirs = written?.get(path);
      return [path, theirs?.modifyIndex === verdict.modifyIndex ? theirs : verdict];
    }),
  );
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
