/**
 * `config` and `no`: every action that the node offers, as `config SUBJECT NAME ACTION`, and what
 * takes it back.
 */
import { memberAt } from '../../base/index.ts'
import { asSentence } from '../../telemetry/index.ts'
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

interface Order {
  readonly subject: string
  readonly name: string
  readonly action: string
  /** Undefined: the node does not offer it to whoever asks. */
  readonly offered: Offered | undefined
  /** Each as `NAME=VALUE`. */
  readonly input: readonly string[]
  readonly isDryRun: boolean
  readonly isSure: boolean
}

const ORDER = { input: [], isDryRun: false, isSure: false } as const
const REASON = 'reason'
const FORCE = 'force'
const OF_EVERY_ORDER = [
  { text: `${REASON}=`, about: 'Why; it is kept in the record' },
  { text: `${FORCE}=`, about: 'true: also if others need the node; admins only' },
]

export class Changes {
  readonly #client: MonitorClient
  readonly #names: LiveNames
  readonly #isPreviewed: boolean

  /**
   * @param isPreviewed somebody sees what an action would do before it is done. Else it has to be
   *   typed whole: whoever may do less has fewer actions, so that a beginning could mean another
   *   one
   */
  constructor(client: MonitorClient, names: LiveNames, isPreviewed: boolean) {
    this.#client = client
    this.#names = names
    this.#isPreviewed = isPreviewed
  }

  /** @throws CommandFailure for whoever may change nothing */
  async require(): Promise<void> {
    await offeredBy(this.#client)
  }

  /** @param isUndone orders what takes the named action back */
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
      // The node says who may do it, and keeps a record of whoever may not.
      value: { what: 'a kind of thing', next: (subject) => this.#named(subject, [], isUndone) },
    }
  }

  /**
   * DEBUG lines of a component of the node that is asked: its actions `log` and `restore-log` in
   * few words.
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
    // It ends by itself, so nobody is asked.
    await run({ ...ORDER, subject: 'node', name, action, offered, input, isSure: true }, asked)
  }

  /** What may be done by whoever asks. */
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

/** It has a path like an action, and belongs to none of the things that have actions. */
const revertWord: StepWord = {
  word: 'revert',
  about: 'Take back what a record of show audit says, unless it was changed since',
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

/** What can follow an action. */
function orderStep(order: Order, actions: readonly Offered[]): Step {
  const { input, isDryRun, isSure, offered } = order
  const further = (change: Partial<Order>): Step => orderStep({ ...order, ...change }, actions)
  const isSwitch = input.length === 0 && textAt(offered, 'undone_by') !== undefined
  const switches = [
    { word: 'on', about: 'Do it, as without this word', next: () => further({}) },
    { word: 'off', about: 'Take it back', next: () => further(undoOf(order, actions)) },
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
      beginnings: [...members, ...OF_EVERY_ORDER],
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
const yesWord = (next: () => Step): StepWord => ({ word: '--yes', about: 'Do not ask', next })

/** @throws UsageError where no action takes it back */
function undoOf(order: Order, actions: readonly Offered[]): Order {
  const action = textAt(order.offered, 'undone_by')
  const offered = actions.find((one) => textAt(one, 'name') === action)
  if (action !== undefined && offered !== undefined) return { ...order, action, offered, input: [] }
  throw new UsageError(
    `What takes '${order.subject} ${order.action}' back depends on what it did: 'show audit' has the command.`,
  )
}

async function run(order: Order, asked: Asked): Promise<void> {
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
      ...(undo === undefined ? [] : [`To take it back: ${undo}`]),
    ]
      .map(printable)
      .join('\n'),
  )
}

/** @throws UsageError for a loss that nobody has confirmed */
async function isConfirmed({ confirm, summary }: PlannedOrder, asked: Asked): Promise<boolean> {
  if (asked.confirm !== undefined) return asked.confirm(`${asSentence(summary)} Go on?`)
  if (confirm === undefined) return true
  throw new UsageError(
    `Nothing was changed yet. ${asSentence(summary)} This can not be taken back: confirm it with --yes.`,
  )
}

/** Members of every order stand among those of the action. */
function optionsOf(pairs: readonly string[]) {
  const textOf = (name: string): string | undefined =>
    pairs.findLast((pair) => pair.startsWith(`${name}=`))?.slice(name.length + 1)
  return {
    input: pairs.filter((pair) => !/^(?:reason|force)=/.test(pair)),
    reason: textOf(REASON),
    force: textOf(FORCE) === undefined ? undefined : textOf(FORCE) === 'true',
  }
}

/** @throws CommandFailure, UsageError */
async function refused(order: Order, client: MonitorClient): Promise<never> {
  await refusedByNode(client, order)
  throw new UsageError(
    `There is no action '${order.subject} ${order.action}': 'show actions' lists them.`,
  )
}

/** As it is typed here. */
function undoCommand(undo: unknown): string | undefined {
  const [subject, id, action] = ['subject', 'id', 'action'].map((member) => textAt(undo, member))
  if (subject === undefined || id === undefined || action === undefined) return undefined
  const input = Object.entries(objectAt(undo, 'input')).flatMap(([name, value]) =>
    [value].flat().map((one) => `${name}=${typeof one === 'string' ? one : JSON.stringify(one)}`),
  )
  return ['config', subject, id, action, ...input].map(asWord).join(' ')
}
