/**
 * The console commands `config` and `no`. `config SUBJECT NAME ACTION` runs any action that the
 * node offers, and `no` runs the action that undoes it.
 */
import { memberAt } from '../../../core/base/index.ts'
import { asSentence } from '../../../core/telemetry/index.ts'
import {
  carryOut,
  membersOf,
  type Offered,
  offeredBy,
  type PlannedOrder,
  plannedOrder,
  refusedByNode,
} from '../act.ts'
import { bodyOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { bodyText } from '../output/body-output.ts'
import { listAt, objectAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { asWord } from './line.ts'
import type { LiveNames } from './live-names.ts'
import type { Asked, Step, StepWord } from './step.ts'

interface ActionRequest {
  readonly subject: string
  readonly name: string
  readonly action: string
  /**
   * The node's description of the action, or undefined if the node does not offer it to the caller.
   */
  readonly offered: Offered | undefined
  /** The inputs of the action, each in the form `NAME=VALUE`. */
  readonly input: readonly string[]
  readonly isDryRun: boolean
  readonly isSure: boolean
}

const ORDER = { input: [], isDryRun: false, isSure: false } as const
const REASON = 'reason'
const FORCE = 'force'
const COMMON_INPUTS = [
  { text: `${REASON}=`, about: 'The reason, which is stored in the audit log' },
  {
    text: `${FORCE}=`,
    about: 'With true, act even if others need the node. For administrators only',
  },
]

export class Changes {
  readonly #client: MonitorClient
  readonly #names: LiveNames
  readonly #isPreviewed: boolean

  /**
   * @param isPreviewed Whether the user sees what an action would do before it runs. If not, action
   *   names cannot be abbreviated: a user with fewer permissions is offered fewer actions, so the
   *   same prefix could select a different one.
   */
  constructor(client: MonitorClient, names: LiveNames, isPreviewed: boolean) {
    this.#client = client
    this.#names = names
    this.#isPreviewed = isPreviewed
  }

  /**
   * Checks that the caller may make changes.
   * @throws {CommandFailure} If the caller may not change anything.
   */
  async require(): Promise<void> {
    await offeredBy(this.#client)
  }

  /**
   * Returns the grammar step that follows `config` or `no`.
   * @param isUndone Whether to run the action that undoes the named action, as `no` does.
   */
  async step(isUndone = false): Promise<Step> {
    const all = await this.#offered()
    const subjects = Map.groupBy(all, (one) => textAt(one, 'subject') ?? '')
    const words = Array.from(
      subjects,
      ([subject, actions]): StepWord => ({
        word: subject,
        about: actions.map((one) => textAt(one, 'name')).join(', '),
        next: () => this.#named(subject, actions, isUndone),
      }),
    )
    return {
      words: isUndone ? words : [...words, revertWord],
      // Accept unlisted subjects too: the node checks permissions and records refused attempts in
      // its audit log.
      value: { what: 'a kind of thing', next: (subject) => this.#named(subject, [], isUndone) },
    }
  }

  /**
   * Returns the grammar of `debug`, which turns DEBUG logging on or off for a component of the
   * connected node. It is shorthand for the node's `log` and `restore-log` actions.
   */
  debug(): Step {
    const word = (text: string, action: string, about: string, input: readonly string[]) => ({
      word: text,
      about,
      next: () => ({ run: (asked: Asked) => this.#changeLog(action, input, asked) }),
    })
    return {
      value: {
        what: 'a component of the log',
        names: () => this.#names.of('scope'),
        next: (scope) => ({
          words: [
            word('on', 'log', 'Write its DEBUG lines for 10 minutes', [`scopes=${scope}`]),
            word('off', 'restore-log', 'The log is as before', []),
          ],
        }),
      },
    }
  }

  async #changeLog(action: string, input: readonly string[], asked: Asked): Promise<void> {
    const who = await bodyOf(asked.client, '/mgmt/v1/whoami')
    const name = textAt(who, 'node', 'node_id') ?? ''
    const offered = (await this.#offered()).find(
      (one) => textAt(one, 'subject') === 'node' && textAt(one, 'name') === action,
    )
    // The log change expires automatically, so it needs no confirmation.
    await run({ ...ORDER, subject: 'node', name, action, offered, input, isSure: true }, asked)
  }

  /** Returns the actions that the caller may run. */
  async #offered(): Promise<readonly Offered[]> {
    return listAt(await bodyOf(this.#client, '/mgmt/v1/actions'), 'actions')
  }

  #named(subject: string, actions: readonly Offered[], isUndone: boolean): Step {
    return {
      value: {
        what: `the name of a ${subject}`,
        names: () => this.#names.of(subject),
        next: (name) => {
          const order = { ...ORDER, subject, name }
          return {
            words: actions.map((offered): StepWord => {
              const action = textAt(offered, 'name') ?? ''
              const about = textAt(offered, 'description') ?? ''
              const next = () => {
                const given = { ...order, action, offered }
                return orderStep(isUndone ? undoOf(given, actions) : given, actions)
              }
              return { word: action, about, isWhole: !this.#isPreviewed, next }
            }),
            value: {
              what: 'an action',
              next: (action) => orderStep({ ...order, action, offered: undefined }, actions),
            },
          }
        },
      },
    }
  }
}

/**
 * The `revert` keyword. Its API path has the same form as an action's, but it belongs to none of
 * the subjects that have actions.
 */
const revertWord: StepWord = {
  word: 'revert',
  about: 'Undo a change that show audit lists, unless its subject was changed since',
  next: () => ({
    value: {
      what: 'the id of a record',
      next(name) {
        const offered = { subject: 'audit', name: 'revert' }
        return orderStep({ ...ORDER, subject: 'audit', name, action: 'revert', offered }, [])
      },
    },
  }),
}

/** Returns the grammar step for the words and inputs that can follow an action. */
function orderStep(order: ActionRequest, actions: readonly Offered[]): Step {
  const { input, isDryRun, isSure, offered } = order
  const further = (change: Partial<ActionRequest>): Step =>
    orderStep({ ...order, ...change }, actions)
  const isSwitch = input.length === 0 && textAt(offered, 'undone_by') !== undefined
  const switches = [
    { word: 'on', about: 'Apply the change. This is the default', next: () => further({}) },
    { word: 'off', about: 'Undo the change', next: () => further(undoOf(order, actions)) },
  ]
  const members = Object.entries(membersOf(offered)).map(([name, schema]) => ({
    text: `${name}=`,
    about: [textAt(schema, 'description') ?? '', ...listAt(schema, 'enum')].join(' '),
  }))
  return {
    words: [
      ...(isSwitch ? switches : []),
      ...(isDryRun ? [] : [dryRunWord(() => further({ isDryRun: true }))]),
      ...(isSure ? [] : [yesWord(() => further({ isSure: true }))]),
    ],
    value: {
      what: 'NAME=VALUE',
      beginnings: [...members, ...COMMON_INPUTS],
      next: (pair) => further({ input: [...input, pair] }),
    },
    run: (asked) => run(order, asked),
  }
}

const dryRunWord = (next: () => Step): StepWord => ({
  word: '--dry-run',
  about: 'Change nothing, and say what would be done',
  next,
})
const yesWord = (next: () => Step): StepWord => ({
  word: '--yes',
  about: 'Do not ask for confirmation',
  next,
})

/**
 * Returns the request that undoes `order`.
 * @throws {UsageError} If no action undoes it.
 */
function undoOf(order: ActionRequest, actions: readonly Offered[]): ActionRequest {
  const action = textAt(order.offered, 'undone_by')
  const offered = actions.find((one) => textAt(one, 'name') === action)
  if (action !== undefined && offered !== undefined) return { ...order, action, offered, input: [] }
  throw new UsageError(
    `How to undo '${order.subject} ${order.action}' depends on what it did: 'show audit' lists the command.`,
  )
}

async function run(order: ActionRequest, asked: Asked): Promise<void> {
  const { client, format } = asked
  const { name, offered } = order
  if (offered === undefined) return refused(order, client)
  const planned = await plannedOrder(client, offered, name, optionsOf(order.input))
  if (order.isDryRun)
    return asked.print(printable(`${asSentence(planned.summary)} Nothing was changed.`))
  if (!order.isSure && !asked.isSure && !(await isConfirmed(planned, asked)))
    throw new CommandFailure('Nothing was changed.')
  const { body, text } = await carryOut(client, planned)
  if (format === 'json') return asked.print(bodyText(text, 'json'))
  const record = textAt(body, 'audit_id')
  const undo = undoCommand(memberAt(body, 'undo'))
  asked.print(
    [
      asSentence(textAt(body, 'summary') ?? ''),
      ...(record === undefined ? [] : [`Record: ${record}`]),
      ...(undo === undefined ? [] : [`To undo it: ${undo}`]),
    ]
      .map(printable)
      .join('\n'),
  )
}

/**
 * Asks the user to confirm an action. If there is no way to ask, only non-destructive actions
 * proceed.
 * @throws {UsageError} If the action is irreversible and the user cannot be asked.
 */
async function isConfirmed({ confirm, summary }: PlannedOrder, asked: Asked): Promise<boolean> {
  if (asked.confirm !== undefined) return asked.confirm(`${asSentence(summary)} Go on?`)
  if (confirm === undefined) return true
  throw new UsageError(
    `Nothing was changed yet. ${asSentence(summary)} This cannot be undone: confirm it with --yes.`,
  )
}

/** Separates `reason` and `force`, which every action accepts, from the action's own inputs. */
function optionsOf(pairs: readonly string[]) {
  const textOf = (name: string): string | undefined =>
    pairs.findLast((pair) => pair.startsWith(`${name}=`))?.slice(name.length + 1)
  return {
    input: pairs.filter((pair) => !/^(?:reason|force)=/.test(pair)),
    reason: textOf(REASON),
    force: textOf(FORCE) === undefined ? undefined : textOf(FORCE) === 'true',
  }
}

/**
 * Reports an action that the node does not offer to the caller.
 * @throws {CommandFailure} If the caller is not authorized.
 * @throws {UsageError} If the action does not exist.
 */
async function refused(order: ActionRequest, client: MonitorClient): Promise<never> {
  await refusedByNode(client, order)
  throw new UsageError(
    `There is no action '${order.subject} ${order.action}': 'show actions' lists them.`,
  )
}

/** Formats an undo action as a console command. */
function undoCommand(undo: unknown): string | undefined {
  const [subject, id, action] = ['subject', 'id', 'action'].map((member) => textAt(undo, member))
  if (subject === undefined || id === undefined || action === undefined) return undefined
  const input = Object.entries(objectAt(undo, 'input')).flatMap(([name, value]) =>
    [value].flat().map((one) => `${name}=${typeof one === 'string' ? one : JSON.stringify(one)}`),
  )
  return ['config', subject, id, action, ...input].map(asWord).join(' ')
}
