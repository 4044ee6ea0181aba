/**
 * `mpreg act` runs an action on a node, a queue or another resource. The list of available actions
 * comes from the node that the command queries.
 */
import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { memberAt } from '../../core/base/index.ts'
import { asSentence } from '../../core/telemetry/index.ts'
import { AnswerFailure, answerFailure, bodyOf, requireChanges } from './monitoring/answers.ts'
import type { JsonAnswer, MonitorClient } from './monitoring/client.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { collect } from './options/option-values.ts'
import { printBody, printJson } from './output/body-output.ts'
import { listAt, objectAt, textAt } from './output/json-value.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { printResult, remark } from './output/remark.ts'
import { printTable, wrappedLines } from './output/table.ts'
import { confirmed } from './terminal/confirm.ts'

export interface ActFlags {
  readonly input?: readonly string[]
  readonly dryRun?: boolean | undefined
  readonly reason?: string | undefined
  readonly force?: boolean
  readonly yes?: boolean | undefined
  /** Whether to print the node's answer as JSON. */
  readonly json?: boolean | undefined
  readonly key?: string
}

const FORBIDDEN = 403
/** A script takes the success of these actions as proof that the data is gone. */
const ERASURE_PATH = /\/(?:job-)?erase$/

/** An action, as listed by `GET /mgmt/v1/actions`. */
export type Offered = unknown

export function declareActCommand(act: Command): void {
  monitoringOptions(act)
    .argument('[subject]', 'kind of subject: node, queue, …; default: list all actions')
    .argument('[action]', 'what to do; default: list the actions on this kind')
    .argument('[name]', 'name of the subject; CLUSTER/NAME if it is in another cluster')
    .option(
      '--input <name=value>',
      'input of the action; repeatable, and repeating a name builds a list',
      collect,
    )
    .option('--dry-run', 'change nothing, and say what would be done')
    .option('--reason <text>', 'reason, which is stored in the audit log')
    .option('--force', 'proceed even if others depend on the node; admins only')
    .option('--key <key>', 'run the action only once if it is repeated with this key within a day')
    .option('--yes', 'do not ask for confirmation')
    .action(
      async (
        subject: string | undefined,
        action: string | undefined,
        name: string | undefined,
        flags: ActFlags & MonitoringFlags,
      ) => {
        const client = monitorClient(flags)
        if (action === undefined) return list(await offeredBy(client), subject)
        const wanted = { subject: subject ?? '', name: name ?? 'NAME', action }
        const offered = await findOffered(client, wanted)
        if (name === undefined)
          throw new UsageError(`Name the ${subject}: mpreg act ${subject} ${action} NAME`)
        return perform(client, offered, name, flags)
      },
    )
}

/**
 * Returns the actions that the node offers to the caller.
 * @throws {CommandFailure} If the caller may not run any action. The message gives the reason.
 */
export async function offeredBy(client: MonitorClient): Promise<readonly Offered[]> {
  const all = listAt(await bodyOf(client, '/mgmt/v1/actions'), 'actions')
  if (all.length === 0) await requireOperator(client)
  return all
}

interface Unoffered {
  readonly subject: string
  readonly name: string
  readonly action: string
}

/**
 * Returns an action that the node offers to the caller.
 * @throws {CommandFailure} If the caller may not run it, or the node does not know it.
 */
export async function findOffered(client: MonitorClient, wanted: Unoffered): Promise<Offered> {
  const { action, subject } = wanted
  const all = await offeredBy(client)
  if (!all.some((one) => isAction(one, subject, action))) await refusedByNode(client, wanted)
  return find(all, subject, action)
}

/**
 * Sends a dry run of an action that the node does not offer, so that the node refuses it and
 * records the attempt in its audit log. Returns normally if the action does not exist.
 * @throws {CommandFailure} If the caller is not authorized.
 */
export async function refusedByNode(
  client: MonitorClient,
  { action, name, subject }: Unoffered,
): Promise<void> {
  await requireChanges(client)
  const path = `/mgmt/v1/${[subject, name, action].map(encodeURIComponent).join('/')}`
  const answer = await client.postJson(`${path}?dry_run=true`, {})
  if (answer.status === FORBIDDEN || answer.status === 401) throw answerFailure(answer)
}

/**
 * Checks that the caller has the `operate` permission.
 * @throws {CommandFailure} If the caller may not make changes. The message gives the reason.
 */
async function requireOperator(client: MonitorClient): Promise<void> {
  const who = await requireChanges(client)
  if (listAt(who, 'permissions').includes('operate')) return
  throw new AnswerFailure(
    `Error: ${textAt(who, 'actor')} may not change anything: pass the monitoring token of an operator with --token-file or MPREG_MONITORING_TOKEN.`,
    FORBIDDEN,
  )
}

function list(all: readonly Offered[], subject: string | undefined): void {
  const found = all.filter((one) => subject === undefined || textAt(one, 'subject') === subject)
  if (found.length === 0) throw unknown('kind', subject ?? '', all, 'subject')
  printTable({
    head: ['Action', 'What it does', 'It takes'],
    rows: found.map((one) => [
      `${textAt(one, 'subject')} ${textAt(one, 'name')}`,
      wrappedLines(textAt(one, 'description') ?? ''),
      Object.keys(membersOf(one)),
    ]),
  })
}

function isAction(one: Offered, subject: string | undefined, name: string): boolean {
  return textAt(one, 'subject') === subject && textAt(one, 'name') === name
}

/**
 * Finds an action by its subject and name.
 * @throws {UsageError} If either is unknown. The message lists the valid names.
 */
function find(all: readonly Offered[], subject: string | undefined, name: string): Offered {
  const ofKind = all.filter((one) => textAt(one, 'subject') === subject)
  if (ofKind.length === 0) throw unknown('kind', subject ?? '', all, 'subject')
  const found = ofKind.find((one) => isAction(one, subject, name))
  if (found === undefined) throw unknown('action', name, ofKind, 'name')
  return found
}

function unknown(what: string, name: string, all: readonly Offered[], member: string): UsageError {
  const known = [...new Set(all.map((one) => textAt(one, member)))].join(', ')
  return new UsageError(`There is no ${what} '${name}' that you can act on. Known: ${known}.`)
}

/** Previews an action, asks for confirmation, runs it and prints the outcome. */
export async function perform(
  client: MonitorClient,
  offered: Offered,
  name: string,
  flags: ActFlags,
): Promise<void> {
  const { dryRun = false, input = [], json = false, yes = false, ...order } = flags
  const planned = await plannedOrder(client, offered, name, { ...order, input })
  const plan = planned.summary
  if (dryRun && json) return printJson({ status: 'dry_run', summary: plan })
  if (dryRun) return printResult('📝', `${asSentence(plan)} Nothing was changed.`)
  if (!yes) {
    if (!process.stdin.isTTY)
      throw new UsageError(`Nothing was changed yet. ${asSentence(plan)} Confirm it with --yes.`)
    if (!(await confirmed(`${asSentence(plan)} Go on?`)))
      throw new CommandFailure('Nothing was changed.')
  }
  const done = await carryOut(client, planned, flags.key)
  if (json) return printBody(done.text, 'json')
  const sign = textAt(done.body, 'status') === 'accepted' ? '⏳' : '✅'
  printResult(sign, asSentence(textAt(done.body, 'summary') ?? ''))
  const undo = textAt(done.body, 'undo', 'command')
  if (undo !== undefined) remark('↩️', `To undo it: ${undo}`)
}

/** The result of a dry run: what an action would do, and the request that runs it. */
export interface PlannedOrder {
  readonly path: string
  readonly body: object
  /** A one-sentence description of the effect, without the final full stop. */
  readonly summary: string
  /**
   * The name of the resource that the action destroys permanently, or undefined if it destroys
   * nothing.
   */
  readonly confirm: string | undefined
}

interface OrderOptions {
  /** The inputs of the action, each in the form `NAME=VALUE`. */
  readonly input: readonly string[]
  readonly reason?: string | undefined
  readonly force?: boolean | undefined
}

/**
 * Asks the node for a dry run of the action.
 * @throws {AnswerFailure} If the action cannot be run. The message gives the reason.
 */
export async function plannedOrder(
  client: MonitorClient,
  offered: Offered,
  name: string,
  { force, input, reason }: OrderOptions,
): Promise<PlannedOrder> {
  const path = `/mgmt/v1/${textAt(offered, 'subject')}/${encodeURIComponent(name)}/${textAt(offered, 'name')}`
  const body = { ...inputOf(offered, input), reason, force }
  const planned = await client.postJson(`${path}?dry_run=true`, body)
  if (planned.status !== 200) throw answerFailure(planned)
  const summary = textAt(planned.body, 'summary') ?? ''
  return { path, body, summary, confirm: textAt(planned.body, 'confirm') }
}

/**
 * Runs a planned action. The node answers `accepted` to a slow one after some seconds. An erasure
 * is then requested again with the same key, which waits for the outcome of the first request.
 * @param key The idempotency key. An action that already ran with the same key is not run again.
 * @throws {AnswerFailure} If the node answers with an error.
 */
export async function carryOut(
  client: MonitorClient,
  { body, confirm, path }: PlannedOrder,
  key: string = randomUUID(),
): Promise<JsonAnswer> {
  for (;;) {
    const done = await client.postJson(path, { ...body, confirm }, { 'idempotency-key': key })
    if (done.status !== 200) throw answerFailure(done)
    if (textAt(done.body, 'status') !== 'accepted' || !ERASURE_PATH.test(path)) return done
  }
}

/**
 * Parses `NAME=VALUE` pairs into the input object of an action.
 * @throws {UsageError} If the action does not accept an input, or a required input is missing.
 */
function inputOf(offered: Offered, pairs: readonly string[]): Readonly<Record<string, unknown>> {
  const members = membersOf(offered)
  const input: Record<string, unknown> = {}
  for (const pair of pairs) {
    const at = pair.indexOf('=')
    const name = pair.slice(0, Math.max(0, at))
    const member = members[name]
    if (member === undefined) {
      const known = Object.keys(members).join(', ') || 'nothing'
      throw new UsageError(`This action takes ${known}, each as NAME=VALUE; not '${pair}'.`)
    }
    const value = pair.slice(at + 1)
    if (textAt(member, 'type') === 'array')
      input[name] = [
        ...((input[name] as unknown[]) ?? []),
        readAs(memberAt(member, 'items'), value),
      ]
    else input[name] = readAs(member, value)
  }
  const missing = listAt(offered, 'input', 'required').find((name) => !(String(name) in input))
  if (missing === undefined) return input
  const about = textAt(members[String(missing)], 'description') ?? ''
  throw new UsageError(`This action needs ${missing}=VALUE: ${asSentence(about)}`)
}

export function membersOf(offered: Offered): Readonly<Record<string, unknown>> {
  return objectAt(offered, 'input', 'properties')
}

/**
 * Parses an input value. If the schema expects a string, the text is kept even if it looks like
 * JSON. Other values are parsed as JSON where possible, and the node validates them.
 */
function readAs(schema: unknown, text: string): unknown {
  if (textAt(schema, 'type') === 'string') return text
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
