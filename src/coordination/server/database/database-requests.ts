/**
 * Answers requests for locks and shared settings from PostgreSQL. It takes the place of a Raft
 * group's leader, and gives the same answers and errors.
 */
import type { Env } from '../../../core/base/index.ts'
import type { PostgresStorage } from '../../../core/storage/index.ts'
import { CoordinationInputError, HistoryGoneError } from '../../../core/wire/index.ts'
import type { Lock } from '../locks/locks.ts'
import { checkRequest } from '../requests/check-request.ts'
import type { Ask } from '../requests/leader-client.ts'
import type { CoordinationAnswers, CoordinationRequest } from '../requests/requests.ts'
import { ChangePoller } from './change-poller.ts'
import type { LeaseMeters } from './lease-meters.ts'
import { Statements } from './statements.ts'

type RequestTo<Name extends CoordinationRequest['ask']> = Extract<
  CoordinationRequest,
  { ask: Name }
>
type CoordinationTables = Pick<PostgresStorage, 'leases' | 'settings'>

/** The size of the values or changes in one answer, in characters. */
const PAGE_SIZE = 512 * 1024
const UNLIMITED = Number.MAX_SAFE_INTEGER
/** The time that a request keeps for its answer when it waits. */
const ANSWER_MS = 200

export const NO_RAFT_GROUP =
  'this cluster keeps its locks and shared settings in the database of database_url, and has no Raft group'

export class DatabaseRequests {
  readonly #env: Env
  /** The storage is opened on first use. */
  readonly #tables: () => CoordinationTables
  readonly #meters: LeaseMeters | undefined
  readonly #statements: Statements
  readonly #poller: ChangePoller

  constructor(env: Env, tables: () => CoordinationTables, meters: LeaseMeters | undefined) {
    this.#env = env
    this.#tables = tables
    this.#meters = meters
    this.#statements = new Statements(env)
    this.#poller = new ChangePoller(env, () => tables().leases)
  }

  readonly ask: Ask = async (request, timeoutMs) => {
    checkRequest(request)
    checkStorable(request)
    return (await this.#answer(request, this.#env.clock.monotonic() + timeoutMs)) as never
  }

  /** Ends the requests that wait, so that they do not delay the shutdown. */
  drain(): void {
    this.#poller.stop()
  }

  stop(): void {
    this.#poller.stop()
    this.#statements.stop()
  }

  async #answer(request: CoordinationRequest, deadlineMs: number): Promise<unknown> {
    const statements = this.#statements
    statements.refuseIfStopped()
    const { leases, settings } = this.#tables()
    switch (request.ask) {
      case 'get':
        return (await statements.read(() => settings.get(request.key), deadlineMs)) ?? null
      case 'list':
        return this.#list(request, deadlineMs)
      case 'write':
        return this.#write(request, deadlineMs)
      case 'watch':
        return this.#watch(request, deadlineMs)
      case 'acquire':
        return { token: await this.#acquire(request, deadlineMs) }
      case 'renew': {
        const isHeld = await statements.read(() => leases.renew(request), deadlineMs)
        this.#meters?.renewed(request, isHeld)
        return isHeld
      }
      case 'release': {
        const wasHeld = await statements.change(() => leases.release(request), deadlineMs)
        this.#meters?.released(request, wasHeld)
        this.#poller.hurry()
        return wasHeld
      }
      case 'lock':
        return (
          locksOf(await statements.read(() => leases.ofLock(request.name), deadlineMs))[0] ?? null
        )
      case 'backup':
        return this.#backup(request, deadlineMs)
      case 'raise':
        return {
          revision: await statements.change(() => settings.raise(request.above), deadlineMs),
        }
      default:
        throw new CoordinationInputError(NO_RAFT_GROUP)
    }
  }

  async #list({ after, prefix }: Omit<RequestTo<'list'>, 'ask'>, deadlineMs: number) {
    const size = after === undefined ? UNLIMITED : PAGE_SIZE
    const { isLast, items, revision } = await this.#statements.read(
      () => this.#tables().settings.list(prefix, after ?? '', size),
      deadlineMs,
    )
    return { values: items, revision, next: isLast ? null : (items.at(-1)?.key ?? null) }
  }

  async #write(request: RequestTo<'write'>, deadlineMs: number) {
    const { settings } = this.#tables()
    const outcome = await this.#statements.change(() => settings.write(request), deadlineMs)
    if ('full' in outcome)
      throw new CoordinationInputError(
        'the shared settings of this cluster have reached their size limit: delete keys, or keep large values in a queue or cache',
      )
    this.#poller.hurry()
    return outcome
  }

  async #watch({ after, prefix, waitMs }: RequestTo<'watch'>, deadlineMs: number) {
    const untilMs = this.#endOfWait(waitMs, deadlineMs)
    let news = await this.#changes(prefix, after, PAGE_SIZE, deadlineMs)
    while (news.changes.length === 0 && (await this.#poller.changedAfter(news.revision, untilMs)))
      news = await this.#changes(prefix, news.revision, PAGE_SIZE, deadlineMs)
    return news
  }

  async #changes(prefix: string, after: number, size: number, deadlineMs: number) {
    const { isLast, isLost, items, keptAfter, revision } = await this.#statements.read(
      () => this.#tables().settings.changes(prefix, after, size),
      deadlineMs,
    )
    if (isLost)
      throw new HistoryGoneError(
        `the database was restored to a state before revision ${after}: read the keys again, and watch from then on`,
      )
    if (after < keptAfter)
      throw new HistoryGoneError(
        `changes after revision ${after} are no longer kept, only those after ${keptAfter}: read the keys again, and watch from then on`,
      )
    const seen = isLast ? Math.max(after, revision) : (items.at(-1)?.revision as number)
    return { changes: items, revision: seen }
  }

  async #backup(
    { after, since }: RequestTo<'backup'>,
    deadlineMs: number,
  ): Promise<CoordinationAnswers['backup']> {
    const { next, revision, values } = await this.#list({ prefix: '', after }, deadlineMs)
    const news =
      next === null && since !== null
        ? await this.#changes('', since, UNLIMITED, deadlineMs)
        : { changes: [], revision }
    return {
      next,
      revision: news.revision,
      values: values.map(({ key, value }) => [key, value]),
      changes: news.changes.map(({ key, value }) => [key, value]),
    }
  }

  async #acquire(request: RequestTo<'acquire'>, deadlineMs: number): Promise<number> {
    const { leases } = this.#tables()
    this.#meters?.requested(request)
    try {
      const given = await this.#statements.repeatable(() => leases.acquire(request), deadlineMs)
      if (given === null)
        throw new CoordinationInputError(
          `lock ${request.name} is refused: there are too many locks, or too many callers wait for it`,
        )
      const token =
        given || (await this.#poller.granted(request, this.#endOfWait(request.waitMs, deadlineMs)))
      if (token > 0) this.#meters?.granted(request, token)
      return token
    } catch (error) {
      this.#meters?.failed(request, error)
      throw error
    }
  }

  #endOfWait(waitMs: number, deadlineMs: number): number {
    return Math.min(this.#env.clock.monotonic() + waitMs, deadlineMs - ANSWER_MS)
  }
}

/** Groups lease rows, which must be in the order of their requests. */
export function locksOf(rows: Awaited<ReturnType<PostgresStorage['leases']['oldest']>>): Lock[] {
  return [...Map.groupBy(rows, ({ name }) => name)].map(([name, leases]) => ({
    name,
    holders: leases[0]?.holders ?? 1,
    places: leases.map(({ holder, info, leaseMs, token }) => ({ holder, info, leaseMs, token })),
  }))
}

/** Values are JSON text, in which such characters are escaped. */
function checkStorable(request: CoordinationRequest): void {
  const keyed = request.ask === 'write' ? [...request.writes, ...request.expected] : []
  for (const text of [...Object.values(request), ...keyed.map(({ key }) => key)]) {
    if (typeof text === 'string' && (text.includes('\0') || !text.isWellFormed()))
      throw new CoordinationInputError(
        `PostgreSQL cannot store ${JSON.stringify(text)}: remove U+0000 and unpaired surrogates`,
      )
  }
}
