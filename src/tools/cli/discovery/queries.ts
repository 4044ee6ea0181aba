/**
 * `mpreg discovery query`, `summary`, `cluster-map` and related commands. They query the node
 * itself, not its monitoring service. If the node lacks the discovery feature that a command needs,
 * the command prints the node's error, suggests `mpreg discovery status`, and fails.
 */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { type Client, CommandNotFoundError } from '../../../client-node.ts'
import { memberAt } from '../../../core/base/index.ts'
import { type CallFlags, connecting, LASTING, print, timeoutOption, withClient } from '../client.ts'
import {
  anyCase,
  collectNames,
  positiveInteger,
  positiveSeconds,
} from '../options/option-values.ts'
import { jsonLine } from '../output/json-output.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import { remark } from '../output/remark.ts'
import { rpcFailureLines } from '../output/rpc-failure.ts'
import { whyEmpty } from './why-empty.ts'

export interface Field {
  /**
   * The field name in the request. The matching option uses dashes instead of underscores, and the
   * singular form if the field is a list.
   */
  readonly name: string
  readonly help: string
  readonly kind?: 'list' | 'count' | 'scope' | 'page'
}

type Answers = Readonly<Record<string, unknown>>
export type Flags = CallFlags & Answers

const scopes = ['local', 'zone', 'region', 'global']
const scope: Field = {
  name: 'scope',
  help: `where to search, and how widely entries must be announced: ${scopes.join(', ')}`,
  kind: 'scope',
}
const namespace: Field = { name: 'namespace', help: 'list only entries in this namespace or below' }
const clusterId: Field = { name: 'cluster_id', help: 'list only entries of this cluster' }
const viewers: readonly Field[] = [
  {
    name: 'viewer_cluster_id',
    help: 'ask as a viewer of this cluster; nodes ignore it and use the cluster of the connection',
  },
  { name: 'viewer_tenant_id', help: 'ask as this tenant' },
]
const offers: readonly Field[] = [
  { name: 'capabilities', help: 'required capability; repeatable', kind: 'list' },
  { name: 'resources', help: 'required resource; repeatable', kind: 'list' },
]
const pages: readonly Field[] = [
  { name: 'limit', help: 'largest number of entries', kind: 'count' },
  { name: 'page_token', help: 'next_page_token of the previous page', kind: 'page' },
]

const entryTypes = [
  'functions',
  'nodes',
  'queues',
  'topics',
  'services',
  'caches',
  'cache_profiles',
]
const queryFields: readonly Field[] = [
  namespace,
  scope,
  ...viewers,
  ...offers,
  { name: 'tags', help: 'required tag; repeatable', kind: 'list' },
  clusterId,
  { name: 'node_id', help: 'list only entries of this node' },
  { name: 'function_name', help: 'list only functions with this name' },
  { name: 'function_id', help: 'list only the function with this global id' },
  { name: 'version_constraint', help: 'list only matching versions, such as ">=1.2,<2"' },
  { name: 'queue_name', help: 'list only the queue with this name' },
  { name: 'topic', help: 'list only subscriptions that match this topic' },
  ...pages,
]
const ingressFields: readonly Field[] = [
  { name: 'ingress_limit', help: 'largest number of URLs for each cluster', kind: 'count' },
  { name: 'ingress_scope', help: 'required scope of the nodes behind the URLs', kind: 'scope' },
  {
    name: 'ingress_capabilities',
    help: 'required capability of those nodes; repeatable',
    kind: 'list',
  },
  { name: 'ingress_tags', help: 'required tag of those nodes; repeatable', kind: 'list' },
]
const summaryFields: readonly Field[] = [
  namespace,
  { name: 'service_id', help: 'list only this function' },
  ...viewers,
  scope,
  ...pages,
]
const mapFields: readonly Field[] = [
  scope,
  {
    name: 'namespace_filter',
    help: 'list only nodes with an id, cluster, resource or capability that starts with this text',
  },
  { name: 'viewer_tenant_id', help: 'ask as this tenant' },
  ...offers,
  clusterId,
  ...pages,
]
const watchFields: readonly Field[] = [
  scope,
  namespace,
  clusterId,
  { name: 'viewer_tenant_id', help: 'ask as this tenant' },
]

export function addQueryCommands(discovery: Command): void {
  asking(discovery.command('query'), queryFields)
    .description('List what nodes announce: functions, nodes, queues, topics, services, caches.')
    .option(
      '--entry-type <type>',
      `kind of entries: ${entryTypes.join(', ')}`,
      anyCase(entryTypes),
      'functions',
    )
    .action((flags: Flags) =>
      asked(flags, async (client) => {
        const options = { timeoutMs: flags.timeout * 1000 }
        const request = { entry_type: flags.entryType, ...given(queryFields, flags) }
        const answer = await client.callRaw(options, 'catalog_query', request)
        print(answer.text)
        if (listAt(answer.parse(), 'items').length > 0) return
        const why = await whyEmpty(request, (other) =>
          client.callWith(options, 'catalog_query', other),
        )
        if (why !== undefined) remark('💡', why)
      }),
    )

  asking(discovery.command('summary'), [...summaryFields, ...ingressFields])
    .description('List summaries of the services of other clusters.')
    .option('--include-ingress', 'include the URLs that lead to each cluster')
    .option('--no-include-ingress', 'leave out those URLs (the default)')
    .action((flags: Flags) => {
      const ingress = given(ingressFields, flags)
      // Any `--ingress-…` option implies `--include-ingress`.
      const isWanted =
        flags.includeIngress === true ||
        (flags.includeIngress === undefined && Object.keys(ingress).length > 0)
      return ask(flags, 'summary_query', {
        ...given(summaryFields, flags),
        ...(isWanted && { include_ingress: true, ...ingress }),
      })
    })

  asking(discovery.command('cluster-map'), mapFields)
    .description('List all known nodes, with what they offer and their load.')
    .action((flags: Flags) => ask(flags, 'cluster_map_v2', given(mapFields, flags)))

  asking(discovery.command('access-audit'), [
    { name: 'limit', help: 'largest number of entries', kind: 'count' },
  ])
    .description('List who queried which namespace, and the decision.')
    .action((flags: Flags) => ask(flags, 'discovery_access_audit', given(pages, flags)))

  asking(discovery.command('resync'), [])
    .description('Make the resolver of a node reload the catalog.')
    .action(resync)

  asking(discovery.command('watch'), watchFields)
    .description('Print changes as they are published, one JSON object a line.')
    .addOption(new Option('--summary', 'print changes of summaries').conflicts('delta'))
    .option('--delta', 'print changes of the catalog (the default)')
    .option('--duration <seconds>', 'end after <seconds>', positiveSeconds)
    .option('--count <n>', 'end after <n> changes', positiveInteger)
    .action((flags: Flags) => asked(flags, (client) => follow(client, flags), LASTING))
}

/**
 * Makes the node's resolver reload all its data.
 * @throws {CommandFailure} If the node has no resolver.
 */
function resync(flags: Flags): Promise<void> {
  return asked(flags, async (client) => {
    const answer = await client.callRaw({ timeoutMs: flags.timeout * 1000 }, 'resolver_resync')
    print(answer.text)
    const outcome = answer.parse()
    if (memberAt(outcome, 'resynced') !== false) return
    const why = textAt(outcome, 'error') ?? 'it gives no reason'
    throw new CommandFailure(
      `Error: the node did not reload the catalog: ${why}. It has a resolver only if discovery_resolver_mode is set.`,
    )
  })
}

export function asking(command: Command, fields: readonly Field[]): Command {
  for (const field of fields) {
    const { help, kind } = field
    const option = new Option(
      `--${singular(field).replaceAll('_', '-')} <${kind === 'count' ? 'n' : 'value'}>`,
      help,
    )
    if (kind !== undefined) option.argParser<unknown>(PARSERS[kind])
    command.addOption(option)
  }
  return connecting(command).addOption(timeoutOption())
}

const PARSERS: Record<NonNullable<Field['kind']>, (word: string, before: unknown) => unknown> = {
  list: (word, before) => collectNames(word, before as readonly string[] | undefined),
  count: positiveInteger,
  // The protocol takes `cluster` as a synonym for `zone`.
  scope: (word) => anyCase(scopes)(word.toLowerCase() === 'cluster' ? 'zone' : word),
  page(word) {
    // The node treats an invalid token as a request for the first page, so a script would read that
    // page forever.
    if (!/^\d+:\d+$/.test(word))
      throw new InvalidArgumentError(
        'Expected the next_page_token of the previous page, such as 200:200.',
      )
    return word
  },
}

/**
 * Collects the options that were given on the command line, keyed by their field names in the
 * request.
 */
export function given(fields: readonly Field[], flags: Answers): Record<string, unknown> {
  const request: Record<string, unknown> = {}
  for (const field of fields) {
    const value =
      flags[singular(field).replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())]
    if (value !== undefined) request[field.name] = value
  }
  return request
}

function singular({ kind, name }: Field): string {
  return kind === 'list' ? name.replace(/ies$/, 'y').replace(/s$/, '') : name
}

export function ask(flags: Flags, fun: string, request: Answers): Promise<void> {
  const args = Object.keys(request).length > 0 ? [request] : []
  return asked(flags, async (client) =>
    print((await client.callRaw({ timeoutMs: flags.timeout * 1000 }, fun, ...args)).text),
  )
}

/**
 * Like {@link withClient}, and throws the same errors. If the node does not have the called
 * function, the error also suggests `mpreg discovery status`.
 */
export function asked(
  flags: Flags,
  use: (client: Client) => Promise<void>,
  options?: typeof LASTING,
): Promise<void> {
  return withClient(
    flags,
    async (client) => {
      try {
        await use(client)
      } catch (error) {
        if (!(error instanceof CommandNotFoundError)) throw error
        throw new CommandFailure([...rpcFailureLines(error), '$ mpreg discovery status'], {
          cause: error,
        })
      }
    },
    options,
  )
}

/**
 * Asks the node which topic it publishes changes on, and prints the messages on that topic and its
 * subtopics.
 */
async function follow(client: Client, flags: Flags): Promise<void> {
  const { count, duration, summary, timeout } = flags as Flags & {
    readonly count?: number
    readonly duration?: number
  }
  const fun = summary === true ? 'summary_watch' : 'catalog_watch'
  const request = given(watchFields, flags)
  const answer = await client.callWith(
    { timeoutMs: timeout * 1000 },
    fun,
    ...(Object.keys(request).length > 0 ? [request] : []),
  )
  const topic = textAt(answer, 'topic')
  if (topic === undefined)
    throw new CommandFailure(`Error: the node's answer to ${fun} names no topic.`)
  const messages = client.messages([topic, `${topic}.#`], { backlogSeconds: 0 })
  const end =
    duration === undefined ? undefined : setTimeout(() => void messages.return?.(), duration * 1000)
  let printed = 0
  for await (const message of messages) {
    process.stdout.write(
      `${jsonLine({ topic: message.topic, timestamp: message.timestamp, payload: message.payload })}\n`,
    )
    if (++printed === count) break
  }
  clearTimeout(end)
}
