/** `mpreg client` calls functions, publishes and subscribes through a node. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import type { ServerMethods } from '../../client-node.ts'
import {
  type CallOptions,
  type Client,
  type ClientState,
  connect,
  connectCluster,
  type Message,
  RawJson,
  RpcError,
  type StreamOptions,
  type WaitFor,
} from '../../client-node.ts'
import { COMMAND_PROGRAM } from './options/command-program.ts'
import { meantDatabase } from './options/database-target.ts'
import { type DefaultNodes, defaultNodes, nodeForDatabase } from './options/default-nodes.ts'
import { firstNode, nodeUrls } from './options/first-node.ts'
import {
  collect,
  collectNames,
  environmentText,
  numberParser,
  positiveInteger,
} from './options/option-values.ts'
import { type FormatFlags, formatOption, printBody } from './output/body-output.ts'
import { argumentOf, indentJson, jsonLine } from './output/json-output.ts'
import { CommandFailure, UsageError, verboseWanted } from './output/outcome.ts'
import { printPeers } from './output/peer-table.ts'
import { notice, remark } from './output/remark.ts'
import { rpcFailureLines } from './output/rpc-failure.ts'

/**
 * The default timeout. It is longer than the node's own 30 s deadline, so that the node's answer
 * arrives first.
 */
const TIMEOUT_SECONDS = 35
const seconds = numberParser(
  'a number of 0 or more',
  (number) => Number.isFinite(number) && number >= 0,
)
/** The maximum number of messages to buffer while standard output is slow. */
const BUFFERED_MESSAGES_MAX = 10_000

export interface ConnectionFlags {
  readonly url?: string
  readonly token?: string
  readonly apiKey?: string
  readonly verbose?: boolean
}

export interface CallFlags extends ConnectionFlags {
  readonly locs?: readonly string[]
  readonly kwarg?: readonly string[]
  readonly functionId?: string
  readonly versionConstraint?: string
  readonly targetCluster?: string
  readonly timeout: number
}

interface PeerFlags extends CallFlags {
  readonly scope?: string
  readonly clusterId?: string
}

interface SubscribeFlags extends ConnectionFlags {
  readonly backlog: number
  readonly count?: number
}

interface PublishFlags extends ConnectionFlags {
  readonly header?: readonly string[]
}

interface FollowFlags extends CallFlags {
  readonly follow?: boolean
  readonly waitFor?: readonly string[]
}

export function declareClientCommands(client: Command): void {
  callable(client.command('call'))
    .description('Call a function. Each argument is JSON, or else plain text.')
    .option('--follow', 'first print partial results as they come, one a line')
    .option(
      '--wait-for <name=json>',
      'wait for this event before the call, such as paid=\'{"topic":"payments.17"}\'; repeatable',
      collectPair,
    )
    .action((fun: string, words: string[], flags: FollowFlags) =>
      withClient(flags, async (connected) => {
        const options = { ...callOptions(flags), waitFor: waitsIn(flags.waitFor) }
        const args = words.map(value)
        if (flags.follow === true) await follow(connected, options, fun, args)
        else print((await connected.callRaw(options, fun, ...args)).text)
      }),
    )

  connecting(client.command('list-peers'))
    .description('List the other nodes that a node knows.')
    .option('--scope <scope>', 'how far to look: local, zone, region or global')
    .option('--cluster-id <id>', 'list only peers of this cluster')
    .option('--target-cluster <id>', 'ask a node of this cluster')
    .addOption(formatOption('json'))
    .addOption(timeoutOption())
    .action((flags: PeerFlags & FormatFlags) =>
      withClient(flags, async (connected) => {
        const { clusterId, scope } = flags
        const args =
          clusterId === undefined && scope === undefined ? [] : [{ scope, cluster_id: clusterId }]
        const { text } = await connected.callRaw(callOptions(flags), 'list_peers', ...args)
        if (flags.format === 'table') printPeers(text)
        else if (flags.format === 'compact') printBody(text, 'compact')
        else print(text)
      }),
    )

  connecting(client.command('subscribe'))
    .description('Print messages on matching topics, one JSON object a line, until interrupted.')
    .argument('<patterns...>', 'topics; * stands for one word, # for any number')
    .option(
      '--backlog <seconds>',
      'first print messages of the last <seconds> that the node still holds',
      seconds,
      0,
    )
    .option('--count <n>', 'end after <n> messages', positiveInteger)
    .action((patterns: string[], flags: SubscribeFlags) =>
      withClient(
        flags,
        async (connected) => {
          let count = 0
          for await (const message of connected.messages(patterns, {
            backlogSeconds: flags.backlog,
            onGap: ({ message }) => notice(`Messages may be missing: ${message}.`),
            queueMax: BUFFERED_MESSAGES_MAX,
          })) {
            process.stdout.write(`${jsonLine(wireForm(message))}\n`)
            if (++count === flags.count) break
          }
        },
        LASTING,
      ),
    )

  connecting(client.command('publish'))
    .description('Publish a message. The payload is JSON, or else plain text.')
    .argument('<topic>', 'topic, words separated by dots')
    .argument('<payload>', 'what to publish')
    .option('--header <name=value>', 'header of the message; repeatable', collectPair)
    .action((topic: string, payload: string, flags: PublishFlags) =>
      withClient(flags, async (connected) => {
        await connected.publish(topic, value(payload), pairs(flags.header))
        print(JSON.stringify({ topic, accepted: true }))
      }),
    )
}

/**
 * Calls a streaming function. Partial results and the final result go to standard output, and
 * progress goes to standard error.
 */
async function follow(
  client: Client,
  options: CallOptions,
  fun: string,
  args: readonly RawJson[],
): Promise<void> {
  const onProgress: StreamOptions['onProgress'] = ({ percent, step }) =>
    remark('⏳', [percent === null ? [] : `${percent} %`, step ?? []].flat().join(', '))
  const stream = client.streamWith({ ...options, onProgress }, fun, ...args)
  for await (const part of stream) process.stdout.write(`${jsonLine(part)}\n`)
  const result = await stream.result
  if (result !== null && result !== undefined) print(jsonLine(result))
}

/**
 * Parses the `--wait-for` options.
 * @throws {UsageError} If a value is not a JSON object, or a name is given twice.
 */
function waitsIn(words: readonly string[] | undefined): WaitFor | undefined {
  if (words === undefined) return undefined
  const waits = Object.entries(pairs(words) ?? {}).map(
    ([name, { text }]) => [name, JSON.parse(text) as unknown] as const,
  )
  const wrong = waits.find(([, target]) => typeof target !== 'object' || target === null)
  if (wrong !== undefined)
    throw new UsageError(
      `The event that '${wrong[0]}' waits for must be an object, such as {"topic":"payments.17"}.`,
    )
  return Object.fromEntries(waits) as WaitFor
}

/** Adds the arguments and options that all commands that call a function share. */
export function callable(command: Command): Command {
  return connecting(command)
    .argument('<fun>', 'name of the function')
    .argument('[args...]', 'positional arguments')
    .option('--locs <resource>', 'resource that the function must offer; repeatable', collectNames)
    .option('--kwarg <name=value>', 'keyword argument; repeatable', collectPair)
    .option('--function-id <id>', 'global id that the function must have')
    .option('--version-constraint <text>', 'accepted versions, such as ">=1.2,<2"')
    .option('--target-cluster <id>', 'cluster to run in')
    .addOption(timeoutOption())
}

export function connecting(command: Command): Command {
  return command
    .option(
      '--url <url>',
      'URL of the node, such as ws://127.0.0.1:10000, or of several, with commas: the first that answers is used; default: MPREG_URL, or the nodes on DATABASE_URL',
    )
    .option('--token <token>', 'bearer token, if the node requires one; default: MPREG_TOKEN')
    .option('--api-key <key>', 'API key, if the node requires one')
    .hook('preAction', (self) => {
      if (verboseWanted(self.optsWithGlobals())) self.setOptionValue('verbose', true)
    })
}

export function timeoutOption(): Option {
  return new Option('--timeout <seconds>', 'longest wait for the answer')
    .argParser(seconds)
    .default(TIMEOUT_SECONDS)
}

/**
 * The `withClient` options for long-running commands. Such a command continues after the node
 * restarts or, if several URLs were given, fails over to another node.
 */
export const LASTING = { isLasting: true } as const

/**
 * Connects to a node, runs `use` with the client, and closes the connection.
 * @throws {UsageError} If no usable URL was given.
 * @throws {CommandFailure} If the node answers with an error.
 */
export async function withClient(
  flags: ConnectionFlags,
  use: (client: Client & ServerMethods) => Promise<void>,
  { isLasting = false }: { readonly isLasting?: boolean } = {},
): Promise<void> {
  const { verbose = false } = flags
  const { apiKey, token, url } = await accessOf(flags)
  if (url === undefined || url === '')
    throw new UsageError('Provide --url or set MPREG_URL: a node prints it when it starts.')
  const shared = { authToken: token, apiKey, logDebugScopes: verbose ? ['mpreg'] : undefined }
  const urls = nodeUrls(url)
  const connectToFirst = (): Promise<Client & ServerMethods> =>
    firstNode(url, (one) =>
      connect({
        program: COMMAND_PROGRAM,
        url: one,
        reconnect: isLasting,
        onState: isLasting ? connectionReporter(one) : undefined,
        ...shared,
      }),
    )
  const connecting =
    isLasting && urls.length > 1
      ? // Long-running commands use only methods that both client types have.
        // If no node answers, trying each URL in turn reports the reason.
        connectCluster({
          program: COMMAND_PROGRAM,
          seeds: urls,
          preferredUrls: urls,
          ...shared,
        }).then((cluster) => cluster as unknown as Client & ServerMethods, connectToFirst)
      : connectToFirst()
  const client = await connecting.catch((error: unknown) => {
    if ((error as { readonly status?: unknown }).status !== 401) throw error
    const advice =
      token === undefined && apiKey === undefined
        ? 'Pass one with --token or --api-key.'
        : 'It rejected yours: compare it with auth_tokens, auth_token_file and api_keys of the node.'
    // The client's own advice names an option, for which a command has a flag.
    const refusal = (error as Error).message.replace(/\. Set the option authToken .*/, '')
    throw new Error(`${refusal}. ${advice}`, { cause: error })
  })
  try {
    await use(client)
  } catch (error) {
    if (error instanceof RpcError)
      throw new CommandFailure(rpcFailureLines(error), { cause: error })
    throw error
  } finally {
    await client.close()
  }
}

/** Finds the node, and the credential for it. A passive node has its own token. */
async function accessOf({ apiKey, token, url }: ConnectionFlags) {
  const database = meantDatabase(url)
  let found: DefaultNodes | undefined
  if (database !== undefined) found = await nodeForDatabase(database)
  else if (url === undefined) found = await defaultNodes()
  if (found?.passive) return { url: found.urls, token: found.passive.token, apiKey: undefined }
  const usual = apiKey === undefined ? environmentText('MPREG_TOKEN') : undefined
  return { url: url ?? found?.urls, token: token ?? usual, apiKey }
}

/**
 * Returns a state listener that tells the user when the connection to the node is lost and when it
 * is restored.
 */
function connectionReporter(url: string): (state: ClientState) => void {
  let isAway = false
  return (state) => {
    if (state === 'disconnected')
      notice(`The connection to ${url} is lost. This command waits for the node.`)
    else if (state === 'connected' && isAway) notice(`Connected to ${url} again.`)
    isAway = state === 'disconnected'
  }
}

export function callOptions(flags: CallFlags): CallOptions {
  return {
    timeoutMs: flags.timeout * 1000,
    kwargs: pairs(flags.kwarg),
    locs: flags.locs,
    functionId: flags.functionId,
    versionConstraint: flags.versionConstraint,
    targetCluster: flags.targetCluster,
  }
}

/**
 * Converts a command-line argument to the JSON value to send. Numbers are sent exactly as they were
 * typed.
 * @throws {UsageError} If the argument is JSON with a duplicate key.
 */
export function value(word: string): RawJson {
  const { complaint, text } = argumentOf(word)
  if (complaint !== undefined) remark('⚠️', `Sent as text, as it is not JSON: ${complaint}`)
  return new RawJson(text)
}

/**
 * Converts `name=value` arguments to an object.
 * @throws {UsageError} If a name is given twice.
 */
export function pairs(words: readonly string[] | undefined): Record<string, RawJson> | undefined {
  if (words === undefined) return undefined
  const entries = new Map<string, RawJson>()
  for (const pair of words) {
    const at = pair.indexOf('=')
    const name = pair.slice(0, at).trim()
    if (entries.has(name)) throw new UsageError(`'${name}' is given twice.`)
    entries.set(name, value(pair.slice(at + 1)))
  }
  return Object.fromEntries(entries)
}

/** Converts a message to the field names of the wire format, which all other output also uses. */
function wireForm({ messageId, ...message }: Message): Record<string, unknown> {
  const { headers, payload, publisher, timestamp, topic } = message
  return { topic, payload, timestamp, message_id: messageId, publisher, headers }
}

export function print(json: string): void {
  process.stdout.write(`${indentJson(json)}\n`)
}

export function collectPair(word: string, before?: readonly string[]): readonly string[] {
  if (word.indexOf('=') < 1) throw new InvalidArgumentError('Expected name=value.')
  return collect(word, before)
}
