/** The rights that the application granted to one login of a user. Everything else is denied. */
import { coversName, coversPattern } from '../../core/base/index.ts'

/** The lists of a grant. A missing list allows nothing. */
export interface UserGrantLists {
  /**
   * The functions that the user may call. `*` stands for any characters, but never matches a
   * built-in function.
   */
  readonly call?: readonly string[] | undefined
  /** The topic patterns on which the user may publish. */
  readonly publish?: readonly string[] | undefined
  /**
   * The topic patterns that the user may read: by a subscription, its backlog, presence or
   * `waitFor`.
   */
  readonly subscribe?: readonly string[] | undefined
  /** The queues in which the user may follow their own jobs. */
  readonly jobs?: readonly string[] | undefined
  /** The queues to which the user may submit jobs. They may also follow and cancel their own. */
  readonly submit?: readonly string[] | undefined
  /**
   * Like `jobs`, for the queues of workflows, but the user may also list the runs that they may
   * follow. They then learn the id of each run that `canFollow` allows.
   */
  readonly list?: readonly string[] | undefined
}

const NONE: readonly string[] = []

/**
 * A node holds one of these for each connection, so it keeps the lists as they were given and
 * builds no index.
 */
export class UserRights {
  readonly call: readonly string[]
  /**
   * The topics that `canSubscribe` has approved. It is set only while the frame that named them is
   * being served.
   */
  approved = NONE
  readonly #publish: readonly string[]
  readonly #subscribe: readonly string[]
  readonly #jobs: readonly string[]
  readonly #submit: readonly string[]
  readonly #list: readonly string[]

  constructor({ call, jobs, list, publish, submit, subscribe }: UserGrantLists) {
    this.call = copied(call)
    this.#publish = copied(publish)
    this.#subscribe = copied(subscribe)
    this.#jobs = copied(jobs)
    this.#submit = copied(submit)
    this.#list = copied(list)
  }

  mayPublish(topic: string): boolean {
    return covers(this.#publish, topic)
  }

  mayRead(pattern: string): boolean {
    return this.approved.includes(pattern) || covers(this.#subscribe, pattern)
  }

  maySubmit(queue: string): boolean {
    return coversName(this.#submit, queue)
  }

  mayList(queue: string): boolean {
    return coversName(this.#list, queue)
  }

  mayFollowJobs(queue: string): boolean {
    return coversName(this.#jobs, queue) || this.maySubmit(queue) || this.mayList(queue)
  }
}

/** The lists are copied, so that a later change by the application does not bypass their checks. */
function copied(list: readonly string[] | undefined): readonly string[] {
  return list === undefined || list.length === 0 ? NONE : list.slice()
}

function covers(granted: readonly string[], pattern: string): boolean {
  return granted.includes(pattern) || (granted.length > 0 && coversPattern(granted, pattern))
}
