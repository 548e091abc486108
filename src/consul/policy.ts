import { formerServiceName } from '../domain/former-names.ts';
import { serviceName } from '../domain/service.ts';
import { scopeKeys } from './keys.ts';

/** The cluster that a policy is for. */
export interface PolicyScope {
  readonly namespace: string;
  readonly scope: string;
}

/** What the names of a scope's session nodes begin with. It is never the beginning of another scope's prefix. */
export function sessionNodePrefix(scope: string): string {
  return `slotkeeper:${scope.replaceAll(/[%:]/g, encodeURIComponent)}:`;
}

/** The catalog node to which a member's sessions belong. `formerName`: the one that policies for earlier releases allow. */
export function sessionNodeNames(
  scope: string,
  member: string,
): { readonly name: string; readonly formerName: string } {
  const own = formerServiceName(member);
  return { name: sessionNodePrefix(scope) + own, formerName: `slotkeeper-${formerServiceName(scope)}-${own}` };
}

/** The ACL rules for an agent. `hostNodes`: the Consul agents whose nodes own sessions, which `consul.checks` requires. */
export function agentPolicy({ namespace, scope }: PolicyScope, hostNodes: readonly string[] = []): string {
  return [
    '# Consul ACL rules for the agents of one cluster. `slotkeeper policy agent` prints them for your scope.',
    section("The cluster's keys.", [rule('key_prefix', scopeKeys(namespace, scope).prefix, 'write')]),
    section("Each agent has a node for its session. Write access to a node's sessions allows destroying all of them.", [
      rule('node_prefix', sessionNodePrefix(scope), 'write'),
      rule('session_prefix', sessionNodePrefix(scope), 'write'),
    ]),
    ...hostNodes.map((node) =>
      section("With consul.checks, the session belongs to the node of the host's Consul agent.", [
        rule('session', node, 'write'),
      ]),
    ),
    ...serviceSections(scope, 'write'),
  ].join('\n\n');
}

/** The ACL rules for DNS, watches, monitoring, and the commands that change nothing. */
export function readerPolicy({ namespace, scope }: PolicyScope): string {
  return [
    '# Consul ACL rules for reading one cluster: DNS, consul watch, monitoring, slotkeeper status.',
    section("The cluster's keys, including its configuration. DNS and health checks do not need them.", [
      rule('key_prefix', scopeKeys(namespace, scope).prefix, 'read'),
    ]),
    ...serviceSections(scope, 'read'),
    section('Consul silently omits services and checks on nodes that the token may not read.', [
      rule('node_prefix', '', 'read'),
    ]),
    section('Only for consul watch, which first asks the Consul agent for its name.', [
      rule('agent_prefix', '', 'read'),
    ]),
  ].join('\n\n');
}

type Access = 'read' | 'write';

/** The names that a service can have in a cluster, depending on the release that set it up. */
export function spellingsOf(service: string): readonly string[] {
  return [...new Set([serviceName(service), formerServiceName(service), service])];
}

function serviceSections(scope: string, access: Access): readonly string[] {
  // Renaming a service requires access to both names.
  const rules = (service: string): readonly string[] =>
    spellingsOf(service)
      .filter((name) => name !== '')
      .map((name) => rule('service', name, access));
  return [
    section('The service that routes clients to the servers.', rules(scope)),
    section("The service whose check reports the cluster's health.", rules(`${scope}-slots`)),
  ];
}

function section(comment: string, rules: readonly string[]): string {
  return [`# ${comment}`, ...rules].join('\n');
}

function rule(resource: string, name: string, access: Access): string {
  // In HCL, `${` begins an interpolation.
  return `${resource} ${JSON.stringify(name).replaceAll('$', '\\u0024')} {\n  policy = "${access}"\n}`;
}
