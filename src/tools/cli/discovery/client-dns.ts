/** The `mpreg client dns-…` commands register services, find them, and query a DNS gateway. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { shellCommand } from '../../../core/telemetry/index.ts'
import {
  DnsClientError,
  type DnsResult,
  nodeIdOf,
  nodeLabel,
  resolveDns,
} from '../../../federation/dns/index.ts'
import { collectPair, connecting, pairs, print, timeoutOption, withClient } from '../client.ts'
import { collectNames, positiveInteger, positiveSeconds } from '../options/option-values.ts'
import { printJson } from '../output/body-output.ts'
import { explainCommand } from '../output/explain-command.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { tableText } from '../output/table.ts'
import { ask, asking, type Field, type Flags, given } from './queries.ts'

interface KeyFlags extends Flags {
  readonly name: string
  readonly namespace: string
  readonly protocol: string
  readonly port: number
}

interface RegisterFlags extends KeyFlags {
  readonly target: readonly string[]
  readonly tag?: readonly string[]
  readonly capability?: readonly string[]
  readonly metadata?: readonly string[]
  readonly priority: number
  readonly weight: number
  readonly scope?: string
  readonly ttl?: number
}

interface ResolveFlags {
  readonly host: string
  readonly port: number
  readonly qname: string
  readonly qtype: string
  readonly tcp?: boolean
  readonly timeout: number
  readonly json?: true
}

const FILTERS: readonly Field[] = [
  { name: 'namespace', help: 'list only services of exactly this namespace' },
  { name: 'name', help: 'list only services with this name' },
  { name: 'protocol', help: 'list only services with this protocol' },
  { name: 'port', help: 'list only services with this port', kind: 'count' },
  {
    name: 'scope',
    help: 'where to search, and how widely services must be announced',
    kind: 'scope',
  },
  { name: 'tags', help: 'required tag; repeatable', kind: 'list' },
  { name: 'capabilities', help: 'required capability; repeatable', kind: 'list' },
  { name: 'limit', help: 'largest number of services', kind: 'count' },
  { name: 'page_token', help: 'next_page_token of the previous page', kind: 'page' },
]

export function addDnsCommands(client: Command): void {
  withServiceKeyOptions(client.command('dns-register'))
    .description(
      'Register a named server as a service. It stays until it is removed, and survives restarts if the node has storage.',
    )
    .requiredOption(
      '--target <host>',
      'host name or address where it runs; repeatable',
      collectNames,
    )
    .option('--tag <tag>', 'tag; repeatable', collectNames)
    .option('--capability <name>', 'capability; repeatable', collectNames)
    .option('--metadata <name=value>', 'pair for its TXT records; repeatable', collectPair)
    .option('--priority <n>', 'lower ones are used first', wholeNumber, 0)
    .option('--weight <n>', 'share among those of the same priority', wholeNumber, 0)
    .option('--scope <scope>', 'how far it is announced: local, zone, region or global')
    .option('--ttl <seconds>', 'how long DNS answers for it may be cached', positiveSeconds)
    .action((flags: RegisterFlags) =>
      ask(flags, 'dns_register', {
        ...keyOf(flags),
        targets: flags.target,
        tags: flags.tag ?? [],
        capabilities: flags.capability ?? [],
        metadata: pairs(flags.metadata),
        priority: flags.priority,
        weight: flags.weight,
        scope: flags.scope,
        ttl_seconds: flags.ttl,
      }),
    )

  withServiceKeyOptions(client.command('dns-unregister'))
    .description('Remove a service from the node where it was registered.')
    .action((flags: KeyFlags) =>
      withClient(flags, async (connected) => {
        const answer = await connected.callRaw(
          { timeoutMs: flags.timeout * 1000 },
          'dns_unregister',
          keyOf(flags),
        )
        print(answer.text)
        const { removed } = answer.parse() as { readonly removed: boolean }
        if (!removed)
          throw new CommandFailure([
            'This node has no such service.',
            `${shellCommand('mpreg explain service', flags.name)} shows which node has it.`,
          ])
      }),
    )

  asking(client.command('dns-list'), FILTERS)
    .description('List services of the fabric.')
    .action((flags: Flags) => ask(flags, 'dns_list', given(FILTERS, flags)))

  client
    .command('dns-node-encode')
    .description('Print the DNS label of a node.')
    .argument('<node-id>', 'URL of the node')
    .action((nodeId: string) => printLine(known(nodeLabel(nodeId), 'Failed to encode node_id')))

  client
    .command('dns-node-decode')
    .description('Print the node that a DNS label refers to.')
    .argument('<label>', 'first label of a name such as b32-….node.mpreg')
    .action((label: string) =>
      printLine(printable(known(nodeIdOf(label), 'Invalid DNS node label'))),
    )

  client
    .command('dns-resolve')
    .description('Ask a DNS gateway, and print its answers.')
    .option('--host <host>', 'address of the gateway', '127.0.0.1')
    .requiredOption('--port <n>', 'its port; mpreg monitor dns shows it', positiveInteger)
    .requiredOption('--qname <name>', 'name to look up, such as feed.market.mpreg')
    .option('--qtype <type>', 'type of the records: A, AAAA, SRV, TXT, ANY, …', 'A')
    .addOption(new Option('--udp', 'ask over UDP (the default)').conflicts('tcp'))
    .option('--tcp', 'ask over TCP')
    .option('--timeout <seconds>', 'longest wait for the answer', positiveSeconds, 2)
    .option('--json', 'print JSON')
    .action(resolve)
}

async function resolve({ host, json, port, qname, qtype, tcp, timeout }: ResolveFlags) {
  const options = { host, port, useTcp: tcp === true, timeoutMs: timeout * 1000 }
  const result = await resolveDns(qname, qtype, options).catch((error: Error) => {
    const hint = 'mpreg monitor dns shows whether the gateway runs, and its ports.'
    throw new CommandFailure([
      `Error: ${error.message}`,
      ...(error instanceof DnsClientError ? [hint] : []),
    ])
  })
  if (json === true) return printJson(result)
  printLine(resultText(result))
  if (result.answers.length === 0)
    notice(`${explainCommand('service', serviceIn(qname))} shows why a service is not found.`)
}

/**
 * Extracts the service name from a DNS name. For example, `_svc._tcp.feed.market.mpreg` gives
 * `feed.market`.
 */
function serviceIn(name: string): string {
  return name.replace(/^(?:_[^.]+\.)*/, '').replace(/\.[^.]+\.?$/, '')
}

function withServiceKeyOptions(command: Command): Command {
  return connecting(command)
    .requiredOption('--name <name>', 'name of the service')
    .requiredOption('--namespace <namespace>', 'its namespace, such as market.eu')
    .option('--protocol <word>', 'tcp, udp, ws, …', 'tcp')
    .requiredOption('--port <n>', 'port that it listens on', positiveInteger)
    .addOption(timeoutOption())
}

function keyOf({ name, namespace, port, protocol }: KeyFlags) {
  return { name, namespace, protocol, port }
}

function printLine(text: string): void {
  process.stdout.write(`${text}\n`)
}

function wholeNumber(word: string): number {
  if (/^\d+$/.test(word)) return Number(word)
  throw new InvalidArgumentError('It must be a whole number, 0 or more.')
}

/**
 * Returns `text` if it is not empty.
 * @throws {CommandFailure} With the message `problem`, if `text` is undefined or empty.
 */
function known(text: string | undefined, problem: string): string {
  if (text !== undefined && text !== '') return text
  throw new CommandFailure([`Error: ${problem}`])
}

function resultText({ answers, rcode }: DnsResult): string {
  if (answers.length === 0) return `No answers (rcode=${rcode})`
  return tableText({
    title: `DNS Answers (${rcode})`,
    head: ['Name', 'Type', 'TTL', 'Data'],
    rows: answers.map(({ name, rdata, rtype, ttl }) => [name, rtype, String(ttl), rdata]),
  })
}
