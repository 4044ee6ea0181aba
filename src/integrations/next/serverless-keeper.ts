/**
 * Serves an application on a host that freezes it between requests. Nothing runs in the background.
 * Work is done in the request of the host's scheduler, and after each request that has caused some.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { hash, timingSafeEqual } from 'node:crypto'
import {
  consoleLogWith,
  createLiteEnv,
  optionRules as is,
  type OptionRules,
  optionProblem,
  realClock,
  withTimeLimit,
} from '../../core/base/index.ts'
import { errorLine, InvalidOptionError } from '../../core/wire/index.ts'
import type { Handler, Node } from '../../node/app/index.ts'
import {
  checkDeployment,
  type PostgresWorker,
  TimeBudget,
  type WorkResult,
  workHealth,
} from '../../node/worker/index.ts'
import { NO_NODE_IN_BUILD, NodeUnavailableError, notRunning } from './errors.ts'
import { handlerFor, type KeptOptions, settingsIn } from './kept-options.ts'
import type { ServerlessOptions } from './next-node-api.ts'
import { createServerlessNode } from './serverless-node.ts'
import { isNextBuild } from './surroundings.ts'

type Options = KeptOptions & { readonly serverless: ServerlessOptions }

interface Opened {
  readonly node: Node
  readonly worker: PostgresWorker
  readonly handle: Handler
}

const RULES: OptionRules<ServerlessOptions> = {
  after: is.callback,
  // A message about a wrong value would show the secret.
  secret: is.anything,
  healthSecret: is.anything,
  forMs: is.anything,
  stepMs: is.anything,
  deployment: is.object,
}
const NO_STORE = { 'cache-control': 'no-store' }
const KEEPER = Symbol.for('mpreg.next-node.serverless')
const holder = globalThis as { [KEEPER]?: ServerlessKeeper }

/**
 * Returns the process's keeper. Next.js evaluates the application's module once for each bundle.
 */
export function serverlessKeeper(options: Options): ServerlessKeeper {
  holder[KEEPER] ??= new ServerlessKeeper(options)
  return holder[KEEPER]
}

/** @throws {InvalidOptionError} */
export function checkServerless(options: ServerlessOptions): void {
  const { after, forMs, stepMs } = options
  const problem = optionProblem('serverless', options, RULES)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  if (after === undefined || forMs === undefined)
    throw new InvalidOptionError("serverless needs forMs, and the function after of 'next/server'")
  void new TimeBudget(realClock, { forMs, stepMs })
  checkDeployment(options.deployment)
}

class ServerlessKeeper {
  readonly #options: Options
  #opened: Promise<Opened> | undefined
  /** The node that `setup` was given. Code that `setup` calls must not wait for `setup`. */
  readonly #nodeInSetup = new AsyncLocalStorage<Node>()
  /** All the work that one request to `handle` causes shares that request's time. */
  readonly #requestBudget = new AsyncLocalStorage<TimeBudget>()
  #hasWarned = false

  constructor(options: Options) {
    this.#options = options
  }

  /** The host would freeze what begins outside a request. */
  start(): void {}

  async node(): Promise<Node> {
    return this.#nodeInSetup.getStore() ?? (await this.#open()).node
  }

  async handle(request: Request): Promise<Response> {
    // The URL may lack the `basePath` that the option has.
    const folder = (this.#options.path ?? '/mpreg').replace(/\/$/, '').split('/').at(-1)
    const path = new URL(request.url).pathname.replace(/\/$/, '')
    if (path.endsWith(`/${folder}/work/health`) && this.#options.separateWorkers !== true)
      return this.#health(request)
    const isWork = path.endsWith(`/${folder}/work`)
    if (isWork && !hasToken(request, this.#options.serverless.secret)) return this.#refusal()
    const budget = this.#newBudget({ scheduled: isWork })
    try {
      const { handle, worker } = await this.#open()
      if (!isWork) return this.#requestBudget.run(budget, () => handle(request))
      return Response.json(await this.#work(worker, budget), { headers: NO_STORE })
    } catch (error) {
      console.error(`mpreg: ${errorLine(error)}`)
      return notRunning()
    }
  }

  async #health(request: Request): Promise<Response> {
    const { healthSecret, secret } = this.#options.serverless
    if (![healthSecret, secret].some((one) => hasToken(request, one)))
      return unauthorized("send healthSecret or the scheduler's secret as a bearer token")
    try {
      const health = await workHealth((await this.#open()).worker)
      return Response.json(health, { status: health.isHealthy ? 200 : 503, headers: NO_STORE })
    } catch (error) {
      console.error(`mpreg: ${errorLine(error)}`)
      return notRunning()
    }
  }

  #refusal(): Response {
    if (!this.#options.serverless.secret)
      console.error(
        "mpreg: the scheduler's request was refused, because serverless.secret is empty. Sleeps, retries and schedules wait until you set its variable, such as CRON_SECRET",
      )
    return unauthorized("send the scheduler's secret as a bearer token")
  }

  #newBudget({ scheduled } = { scheduled: false }): TimeBudget {
    const { forMs, stepMs } = this.#options.serverless
    return new TimeBudget(realClock, { forMs, scheduled, stepMs })
  }

  async #work(worker: PostgresWorker, budget: TimeBudget): Promise<WorkResult> {
    if (this.#options.separateWorkers === true || !worker.hasDefinitions) return { nextDueAt: null }
    return worker.workWithin(budget)
  }

  /**
   * Work begins as soon as it is stored, because the request may wait for its result. `after` keeps
   * the host from freezing it. A transaction is known to have ended only after the response.
   */
  #workForRequest(worker: PostgresWorker, stored: Promise<unknown> | undefined): void {
    // A step must not add further time to the request that runs it.
    if (worker.isCalledByWork) return
    const budget = this.#requestBudget.getStore() ?? this.#newBudget()
    const failed = (error: unknown) =>
      console.error(`mpreg: work is left to the scheduler's next request: ${errorLine(error)}`)
    const work = async () => budget.beginsForMs > 0 && this.#work(worker, budget).catch(failed)
    let working: Promise<unknown> | undefined
    try {
      this.#options.serverless.after(() => working ?? work())
      working = stored?.then(work, () => {})
    } catch (error) {
      // Next.js refuses `after` outside the App Router's requests.
      if (!this.#hasWarned) failed(error)
      this.#hasWarned = true
    }
  }

  /** After a failure, the next request tries again. */
  #open(): Promise<Opened> {
    this.#opened ??= this.#create().catch((error: unknown) => {
      this.#opened = undefined
      throw error
    })
    return this.#opened
  }

  async #create(): Promise<Opened> {
    if (isNextBuild()) throw new NodeUnavailableError(NO_NODE_IN_BUILD)
    const options = this.#options
    const { contract, encryption, serverless, setup } = options
    const { node, worker } = await createServerlessNode(settingsIn(options), {
      contract,
      deployment: serverless.deployment,
      encryption,
    })
    worker.gate.isInSetup = () => this.#nodeInSetup.getStore() === node
    worker.idle.keepAwake = (promise) => serverless.after(() => promise)
    try {
      await withTimeLimit(
        createLiteEnv({ log: consoleLogWith() }).timers,
        serverless.forMs,
        () => this.#nodeInSetup.run(node, () => setup?.(node, { isWorker: false })),
        () =>
          new NodeUnavailableError(
            `setup has not returned within the ${serverless.forMs} ms of serverless.forMs, and the next request runs it again: let it only define work, and not wait for a run or a job`,
          ),
      )
    } catch (error) {
      // The stop may wait for the same thing as `setup`.
      node.stop().catch(() => {})
      throw error
    }
    // What `setup` has started is left to the scheduler, whose request may be this very one.
    worker.onHandOver = (stored) => this.#workForRequest(worker, stored)
    // An application without a login may use only the scheduler's route.
    let handler: Handler | undefined
    const handle = (request: Request) => {
      handler ??= handlerFor(node, options)
      return handler(request)
    }
    return { node, worker, handle }
  }
}

function hasToken({ headers }: Request, secret: unknown): boolean {
  const digest = (text: string) => hash('sha256', text, 'buffer')
  const isEqual = timingSafeEqual(
    digest(headers.get('authorization') ?? ''),
    digest(`Bearer ${secret}`),
  )
  return typeof secret === 'string' && secret !== '' && isEqual
}

function unauthorized(message: string): Response {
  const error = { code: 'unauthorized', message }
  return Response.json({ error }, { status: 401, headers: { 'www-authenticate': 'Bearer' } })
}
