/**
 * `mpreg discovery policy` reads, validates and replaces the namespace rules of a node. Exported
 * rules can be edited and applied again.
 */
import type { Command } from 'commander'
import { isObject, type JsonObject } from '../../../core/base/index.ts'
import { parseJsonText, readTextFileSync } from '../../../core/files/index.ts'
import { nearestName } from '../../../core/telemetry/index.ts'
import { print } from '../client.ts'
import { CommandFailure } from '../output/outcome.ts'
import { ask, asked, asking, type Flags, given } from './queries.ts'

const actor = { name: 'actor', help: 'name for the audit; a credential takes precedence' }
const limit = { name: 'limit', help: 'largest number of entries', kind: 'count' } as const
const tenant = { name: 'viewer_tenant_id', help: 'ask as this tenant' }

export function addPolicyCommands(discovery: Command, policy: Command): void {
  asking(discovery.command('namespace'), [tenant])
    .argument('<name>', 'namespace, or name of a function or queue')
    .description('Show whether you may see a namespace, and which rule decides.')
    .action((namespace: string, flags: Flags) =>
      ask(flags, 'namespace_status', { namespace, ...given([tenant], flags) }),
    )

  addPolicyHistory(policy)

  for (const [name, description] of [
    ['validate', 'Check rules without applying them.'],
    ['apply', 'Apply rules on this node, until it restarts.'],
  ] as const) {
    asking(policy.command(name), [actor])
      .argument(
        '<file>',
        'JSON file with a list of rules, or an object with rules, enabled, default_allow',
      )
      .description(description)
      .action((file: string, flags: Flags) => submitRules(flags, `namespace_policy_${name}`, file))
  }
}

/** Adds the commands that show the current rules and their history. */
export function addPolicyHistory(policy: Command): void {
  asking(policy.command('export'), [])
    .description('Print the current rules, in the form that apply accepts.')
    .action((flags: Flags) => ask(flags, 'namespace_policy_export', {}))

  asking(policy.command('audit'), [limit])
    .description('List who checked or changed the rules.')
    .action((flags: Flags) => ask(flags, 'namespace_policy_audit', given([limit], flags)))
}

/**
 * Sends a rules file to the node and prints the answer.
 * @throws {CommandFailure} If the rules are invalid.
 */
function submitRules(flags: Flags, fun: string, file: string): Promise<void> {
  const request = { ...requestIn(file), ...given([actor], flags) }
  return asked(flags, async (client) => {
    const answer = await client.callRaw({ timeoutMs: flags.timeout * 1000 }, fun, request)
    print(answer.text)
    const { valid } = answer.parse() as { readonly valid?: unknown }
    if (valid !== true)
      throw new CommandFailure(`Error: the rules in ${file} are invalid; nothing has changed.`)
  })
}

/** The fields allowed in a rules file. The last two appear only in exported rules. */
const MEMBERS = ['rules', 'enabled', 'default_allow', 'generated_at', 'rule_count']

/**
 * Reads a rules file and builds the request. The node would keep its current rules if `rules` were
 * missing, and would ignore unknown fields. In a file both are mistakes, so they are rejected here.
 * @throws {CommandFailure} If the file cannot be read or is malformed.
 */
function requestIn(file: string): JsonObject {
  let document: unknown
  try {
    document = parseJsonText(readTextFileSync(file))
  } catch (error) {
    throw new CommandFailure(`Error: ${file} cannot be read: ${(error as Error).message}`, {
      cause: error,
    })
  }
  if (Array.isArray(document)) return { rules: document }
  if (!isObject(document))
    throw new CommandFailure(
      `Error: ${file} contains neither a list of rules nor an object with rules.`,
    )
  const { default_allow, enabled, rules } = document
  const unknown = Object.keys(document).filter((member) => !MEMBERS.includes(member))
  const problems = unknown.map((member) => {
    const nearest = nearestName(member, MEMBERS)
    return `${member} is unknown${nearest === undefined ? '' : `; did you mean ${nearest}?`}`
  })
  if (rules === undefined || rules === null)
    problems.push('it has no rules; to remove all rules, use an empty list')
  if (problems.length > 0)
    throw new CommandFailure(problems.map((problem) => `Error: ${file}: ${problem}`))
  return {
    rules,
    ...(enabled !== undefined && { enabled }),
    ...(default_allow !== undefined && { default_allow }),
  }
}
