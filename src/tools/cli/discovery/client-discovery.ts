/**
 * `mpreg client resolver-cache-stats`, `resolver-resync` and `namespace-policy` are older names for
 * commands in `mpreg discovery`.
 */
import type { Command } from 'commander'
import { addPolicyHistory, submitRules } from './policy.ts'
import { ask, asking, type Flags, resync } from './queries.ts'

interface RulesFlags {
  readonly rulesFile: string
  readonly enabled?: boolean
  readonly defaultAllow?: boolean
  /** The opposite of `defaultAllow`. */
  readonly defaultDeny?: boolean
}

export function addClientDiscoveryCommands(client: Command): void {
  asking(client.command('resolver-cache-stats'), [])
    .description(
      'Show the size and hit rate of the resolver cache. Deprecated: use mpreg discovery cache-stats.',
    )
    .action((flags: Flags) => ask(flags, 'resolver_cache_stats', {}))

  asking(client.command('resolver-resync'), [])
    .description(
      'Make the resolver of a node reload the catalog. Deprecated: use mpreg discovery resync.',
    )
    .action(resync)

  const policy = client
    .command('namespace-policy')
    .description(
      'Show and change who may announce and see which namespace. Deprecated: use mpreg discovery policy.',
    )
  withRules(policy.command('validate'))
    .description('Check rules without applying them.')
    .action((flags: Flags & RulesFlags) =>
      submitRules(flags, 'namespace_policy_validate', flags.rulesFile, {}),
    )

  withRules(policy.command('apply'))
    .description('Apply rules on this node, until it restarts.')
    .option('--enabled', 'turn the rules on')
    .option('--no-enabled', 'keep the rules, but turn them off')
    .option('--default-allow', 'allow names without a rule')
    .option('--default-deny', 'refuse names without a rule')
    .action((flags: Flags & RulesFlags) =>
      submitRules(flags, 'namespace_policy_apply', flags.rulesFile, switchesOf(flags)),
    )

  addPolicyHistory(policy)
}

function withRules(command: Command): Command {
  return asking(command, [
    { name: 'actor', help: 'name for the audit; a credential takes precedence' },
  ]).requiredOption('--rules-file <file>', 'JSON file with a list of rules, or with one rule')
}

/** Returns only the switches that were given, so that the others keep their current values. */
function switchesOf({
  defaultAllow,
  defaultDeny,
  enabled,
}: RulesFlags): Readonly<Record<string, boolean>> {
  const allows = defaultDeny === true ? false : defaultAllow
  return {
    ...(enabled !== undefined && { enabled }),
    ...(allows !== undefined && { default_allow: allows }),
  }
}
