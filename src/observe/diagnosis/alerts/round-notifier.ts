/**
 * Sends the alerts of problems in rounds, for processes that are frozen or ended in between. They
 * share one stored ledger, so each channel gets each alert once, whichever of them makes the round.
 * Only a process that dies between a delivery and its record causes a second one.
 */
import type { Env } from '../../../core/base/index.ts'
import { readIntact, type SharedPairs } from '../../../core/storage/index.ts'
import type {
  AlertBackend,
  AlertBackendName,
  Finding,
  NotifierConfig,
} from '../../../core/telemetry/index.ts'
import type { Alert, Problem } from '../../../core/wire/index.ts'
import { ProblemBook } from '../problems/problem-book.ts'
import {
  type AlertLedger,
  type Audience,
  dueSendings,
  type FoundAlert,
  type Sending,
  withClaims,
  withFound,
  withOutcome,
} from './alert-ledger.ts'
import { alertOfProblem } from './alerts.ts'
import { Dispatcher } from './dispatcher.ts'
import { channelsAfter } from './escalation.ts'
import { createRouter, type Router, unroutedText } from './routing.ts'

export interface RoundNotifierDeps {
  readonly env: Env
  readonly backends: Readonly<Partial<Record<AlertBackendName, AlertBackend>>>
  readonly config: NotifierConfig
  readonly clusterId: string
  readonly application: string
  /** The notifications name it as their sender. */
  readonly sender: string
}

export interface Round {
  readonly findings: readonly Finding[]
  readonly pairs: Pick<SharedPairs, 'read' | 'update'>
  /** Deliveries are given up after this time, and are then left to the next round. */
  readonly deliverForMs: number
  /** Returns those of the problems that an operator has acknowledged or silenced. */
  muted(problems: readonly Problem[]): Promise<readonly Problem[]>
}

const KEY = 'ledger'
/** A claim lasts longer than its delivery, so that the outcome can be stored. */
const RECORDING_SECONDS = 5

export class RoundNotifier {
  readonly #deps: RoundNotifierDeps
  readonly #route: Router
  /** The ids of the channels by their destination, because two applications may use the same id. */
  readonly #channels: ReadonlyMap<string, string>

  constructor(deps: RoundNotifierDeps) {
    this.#deps = deps
    this.#channels = new Map(
      deps.config.channels.map(({ channel_id: id }) => [`${deps.application}/${id}`, id]),
    )
    this.#route = createRouter(deps.config.routing_rules, deps.config.escalation_policies)
  }

  /** A round without any alert makes one statement. Rejects with `StorageError`. */
  async notify({ deliverForMs, findings, muted, pairs }: Round): Promise<void> {
    const { backends, config, env, sender } = this.#deps
    const book = new ProblemBook(env)
    book.update(findings)
    const found = this.#alertsIn(book)
    if (found.length === 0 && this.#read((await pairs.read([KEY]))[0]?.value).length === 0) return
    for (const { alert } of found) this.#warnIfUnrouted(alert)
    const quiet = found.length === 0 ? [] : await muted(found.map(({ problem }) => problem))
    const present = new Set(
      found.flatMap(({ findings: [own = ''], problem }) => (quiet.includes(problem) ? [] : own)),
    )
    const dispatcher = new Dispatcher(env, backends, config, sender)
    const cancel = env.timers.after(Math.max(0, Math.ceil(deliverForMs)), () => dispatcher.stop())
    const change = (to: (ledger: AlertLedger) => AlertLedger) =>
      pairs.update(KEY, (text) => JSON.stringify(to(this.#read(text))))
    const now = env.clock.wall()
    let sendings: readonly Sending[] = []
    try {
      await change((before) => {
        const ledger = withFound(before, found, now)
        sendings = dueSendings(ledger, this.#audience(dispatcher, now), present, now)
        return withClaims(ledger, sendings, now + deliverForMs / 1000 + RECORDING_SECONDS)
      })
      const outcomes = await Promise.allSettled(
        sendings.map(async (sending) => {
          const channelId = this.#channels.get(sending.destination) as string
          const isDelivered = await dispatcher.sendOnce(channelId, sending)
          await change((ledger) => withOutcome(ledger, sending, isDelivered))
        }),
      )
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
    } finally {
      cancel()
    }
  }

  #alertsIn(book: ProblemBook): (FoundAlert & { readonly problem: Problem })[] {
    const { clusterId, env } = this.#deps
    return book.present().flatMap((problem) => {
      const alert = alertOfProblem(problem, clusterId, env.clock.wall())
      return alert === undefined ? [] : { alert, findings: book.faultIdsOf(problem.id), problem }
    })
  }

  #warnIfUnrouted(alert: Alert): void {
    const { channels, policy } = this.#route(alert)
    if (channels.length === 0 && policy === null)
      this.#deps.env.log.scope('fabric.alerting').warn(unroutedText(alert))
  }

  #audience(dispatcher: Dispatcher, now: number): Audience {
    const { max_escalation_seconds: secondsMax } = this.#deps.config
    return {
      destinationsOf: (alert) => {
        const { channels, policy } = this.#route(alert)
        const seconds = Math.min(secondsMax, now - alert.timestamp)
        const routed = [...channels, ...(policy ? channelsAfter(policy, seconds) : [])]
        return [...this.#channels].flatMap(([destination, id]) =>
          routed.includes(id) && dispatcher.reaches([id], alert) ? destination : [],
        )
      },
      has: (destination) => this.#channels.has(destination),
    }
  }

  #read(text: string | undefined): AlertLedger {
    const log = this.#deps.env.log.scope('core.persistence')
    return readIntact(log, 'the ledger of alerts', () => [...JSON.parse(text ?? '[]')]) ?? []
  }
}
