/**
 * The lite client with the job handles and the contract of the full client. It is a class of its
 * own, so that a bundle that only calls and subscribes has neither.
 */

import { valueIn } from '../../core/client/answer.ts'
import {
  checkByRules,
  checkCallback,
  checkConnectOptions,
  checkFunctionName,
  checkName,
  checkPatterns,
  SUBSCRIBE_RULES,
} from '../../core/client/check-options.ts'
import type {
  WorkflowChunk,
  WorkflowName,
  WorkflowProgress,
  WorkflowResult,
} from '../../core/client/contract/api-types.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import type { Contract } from '../../core/client/contract/contract.ts'
import type { CallWith } from '../../core/client/contract/rich-calls.ts'
import type { CallOptions, ClientOptions, Dial } from '../../core/client/options.ts'
import type {
  Message,
  SubscribeOptions,
  Subscription,
} from '../../core/client/topics/subscription.ts'
import { dialNativeWebSocket } from '../../core/transport/browser.ts'
import { encodeJson, encodeLabelledCall, workflowQueue } from '../../core/wire/browser.ts'
import type { Job, JobOwner } from '../../jobs/client/job-api.ts'
import { JobHandles } from '../../jobs/client/job-handle.ts'
import { type LiteClient, LiteNodeClient, type LiteOptions } from './lite-client.ts'
import type { TypedClient } from './typed-client.ts'

/** These members work as those of the full client. */
export interface LiteJobClient<A = unknown> extends LiteClient<A>, Pick<TypedClient<A>, 'job'> {
  readonly workflows: {
    /**
     * Returns the handle of a run, without `signal` and `request`. If the run was started with an
     * `id` and a `user`, pass both again.
     */
    get<W extends WorkflowName<A>>(
      name: W,
      id: string,
      options?: JobOwner,
    ): Job<WorkflowResult<A, W>, WorkflowChunk<A, W>, WorkflowProgress<A, W>>
  }
}

export type LiteJobOptions = LiteOptions & Pick<ClientOptions, 'contract'>

/**
 * Connects to a node with a client that also follows jobs and runs. It takes its types from the
 * contract, and validates events against it.
 * @throws {TransportError} If the first connection attempt fails.
 */
export function connectWithJobs<C extends Contract>(
  options: LiteOptions & { readonly contract: C },
): Promise<LiteJobClient<C>>
/**
 * The client takes its types from an API type, as in `connectWithJobs<Shop>(url)`.
 * @throws {TransportError} If the first connection attempt fails.
 */
export function connectWithJobs<A = unknown>(
  target: string | LiteOptions,
  more?: Omit<LiteOptions, 'url'>,
): Promise<LiteJobClient<A>>
export function connectWithJobs(
  target: string | LiteJobOptions,
  more?: Omit<LiteOptions, 'url'>,
): Promise<unknown> {
  const options = { ...more, ...(typeof target === 'string' ? { url: target } : target) }
  return openLiteJobClient(dialNativeWebSocket, options)
}

/** @throws {TransportError} If the first connection attempt fails. */
export async function openLiteJobClient(
  dial: Dial,
  options: LiteJobOptions,
): Promise<LiteJobClient> {
  checkConnectOptions(options)
  const client = new LiteJobNodeClient(dial, options)
  await client.opened
  return client as unknown as LiteJobClient
}

class LiteJobNodeClient extends LiteNodeClient {
  readonly workflows = {
    get: (name: string, id: string, owner?: JobOwner): Job => {
      checkName('the name of a workflow', name)
      return this.job(workflowQueue(name), id, owner)
    },
  }
  readonly #checks: ContractChecks | undefined
  readonly #jobs: JobHandles

  constructor(dial: Dial, { contract, ...options }: LiteJobOptions) {
    super(dial, options)
    this.#checks = contract?.createChecks(this.env)
    this.#jobs = new JobHandles(this.env, (given, fun) => this.#callQueue(given, fun), {
      checks: this.#checks,
    })
  }

  override async call(fun: string, ...args: unknown[]): Promise<unknown> {
    checkFunctionName(fun)
    const plain: CallWith = (_options, name, ...values) => super.call(name, ...values)
    return (this.#checks?.richCalls?.calling(plain) ?? plain)({}, fun, ...args)
  }

  override async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options: SubscribeOptions = {},
  ): Promise<Subscription> {
    checkPatterns(patterns)
    checkCallback('the receiver of messages', receive)
    checkByRules('subscribe', options, SUBSCRIBE_RULES)
    return super.subscribe(patterns, this.#checks?.receiving(receive) ?? receive, options)
  }

  job(queue: string, id: string, owner?: JobOwner): Job {
    return this.#jobs.handle(queue, id, owner)
  }

  async #callQueue(options: CallOptions, fun: string): Promise<unknown> {
    const u = this.env.random.ulid()
    const frame = encodeLabelledCall(u, fun, encodeJson(options.kwargs))
    return valueIn(await this.ask(u, frame, 'call', options))
  }
}
