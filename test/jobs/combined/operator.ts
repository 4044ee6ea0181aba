/** Retries what the lists show as failed. Work that no list shows gets no help. */
import type { Application } from './application.ts'
import { type Fleet, unlessUnknown } from './fleet.ts'
import type { History } from './history.ts'

type Tags = Readonly<Record<string, string>>

export interface OpenWork {
  readonly history: History | undefined
  readonly text: string
}

const EVENTS = 'mpreg.events'
const PAGE = { limit: 500 }

export class Operator {
  readonly #fleet: Fleet
  readonly #application: Application
  readonly #histories: readonly History[]

  constructor(fleet: Fleet, application: Application, histories: readonly History[]) {
    this.#fleet = fleet
    this.#application = application
    this.#histories = histories
  }

  /** Gives back the lost keys, and starts workers for the workflows that have none. */
  async repair(): Promise<void> {
    for (const history of this.#histories) history.note('the operator repairs everything')
    this.#application.isRepaired = true
    await this.#fleet.ask((host) => this.#application.defineAudit(host, 'audit', 1_000))
    const room = { queue: { maxSize: 1_000 } }
    if (this.#histories.some(({ isCrowded }) => isCrowded))
      await this.#fleet.ask((host) => this.#application.defineOrder(host, 'shipment', room).ready)
  }

  /** Resolves with whether anything needed help. */
  async help(): Promise<boolean> {
    const fleet = this.#fleet
    const stuck = [...this.#application.stuck]
    this.#application.stuck.clear()
    for (const id of stuck)
      await fleet.ask((host) =>
        host.workflows.get('export', id).signal('help', null).catch(unlessUnknown),
      )
    const { jobs } = await fleet.ask((host) => host.jobs.list(EVENTS, { ...PAGE, state: 'failed' }))
    for (const { job_id: id } of jobs.toReversed())
      await fleet.ask((host) => host.job(EVENTS, id).retry())
    return stuck.length + jobs.length + (await this.retryRuns()) > 0
  }

  /** Resolves with the number of runs. The retry of a parent repeats its failed child. */
  async retryRuns(tags?: Tags): Promise<number> {
    const query = { ...PAGE, state: 'failed', tags } as const
    const { runs } = await this.#fleet.ask((host) => host.workflows.list(query))
    const parents = runs.filter(({ workflow }) => workflow !== 'task').reverse()
    for (const { error, id, tags: own, workflow } of parents) {
      // A blind repetition could revive a run that has been cancelled since the first call.
      const answer = await this.#fleet
        .ask(
          (host) => host.workflows.get(workflow, id).retry(),
          () => true,
        )
        .catch(String)
      this.#historyOf(own)?.note(`the retry of '${workflow}' ${id} (${error}) gives ${answer}`)
    }
    return parents.length
  }

  async hasEventBehindShedOne(): Promise<boolean> {
    const query = { ...PAGE, state: 'failed' } as const
    const { jobs } = await this.#fleet.ask((host) => host.jobs.list(EVENTS, query))
    return jobs.some(({ error }) => error?.includes('must follow job'))
  }

  async openEvents(): Promise<OpenWork[]> {
    const { jobs } = await this.#fleet.ask((host) => host.jobs.list(EVENTS, { open: true }))
    return jobs.map(({ job_id: id, state, tags }) => ({
      history: this.#historyOf(tags),
      text: `job ${id} of ${EVENTS} is still ${state}`,
    }))
  }

  /** Leaves out the chats that wait for a further message. */
  async openRuns(): Promise<OpenWork[]> {
    const { runs } = await this.#fleet.ask((host) => host.workflows.list({ ...PAGE, open: true }))
    return runs
      .filter(({ state, workflow }) => workflow !== 'chat' || state !== 'suspended')
      .map(({ id, state, tags, workflow }) => ({
        history: this.#historyOf(tags),
        text: `run ${id} of '${workflow}' is still ${state}`,
      }))
  }

  /** Adds what the queues know of the events and runs of a seed to its history. */
  async noteEvidence(history: History): Promise<void> {
    for (const tenant of new Set(history.requests.map(({ tags }) => tags.tenant))) {
      const query = { ...PAGE, tags: { tenant } }
      const { jobs } = await this.#fleet.ask((host) => host.jobs.list(EVENTS, query))
      const { runs } = await this.#fleet.ask((host) => host.workflows.list(query))
      const all = [
        ...jobs.map(({ job_id: id }) => [EVENTS, id] as const),
        ...runs.map(({ id, workflow }) => [`workflow.${workflow}`, id] as const),
      ]
      for (const [queue, id] of all) {
        const details = await this.#fleet.ask((host) => host.jobs.details(queue, id).catch(String))
        history.note(`${queue} has ${JSON.stringify(details)}`)
      }
    }
  }

  #historyOf(tags: Tags | null | undefined): History | undefined {
    return this.#histories.find(({ seed }) => seed === Number.parseInt(tags?.tenant ?? '', 10))
  }
}
