/** Owns the node of a process: starts it until that succeeds, reloads its code, and stops it. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { isDeepStrictEqual } from 'node:util'
import { detachedContext, keptInWork } from '../../core/base/index.ts'
import { InvalidOptionError, NoStorageError } from '../../core/wire/index.ts'
import {
  createNode,
  type Handler,
  hotNode,
  lifecycleOf,
  type Node,
  type ScopeMethods,
  SettingsError,
  type SettingsInput,
} from '../../node/app/index.ts'
import { NO_NODE_IN_BUILD, NodeUnavailableError, notRunning } from './errors.ts'
import { withoutFabric } from './fabric-members.ts'
import { handlerFor, type KeptOptions, settingsIn } from './kept-options.ts'
import { stopWithNext } from './stop-with-next.ts'
import { isNextBuild, isNextDev, refuseServerless, warnOfOldNext } from './surroundings.ts'

type Outcome =
  | {
      readonly kind: 'ready'
      readonly node: Node
      readonly handle: Handler
    }
  /** Another attempt follows. */
  | { readonly kind: 'unavailable'; readonly error: Error }
  /** Only other options can help. */
  | { readonly kind: 'refused'; readonly error: Error }

export const SCOPE = 'mpreg/next'
const SHARING =
  'Servers and workers can share their work only through PostgreSQL, so set databaseUrl'
const RETRY_MS = 2_000
/** A `setup` may take jobs before it fails, so the wait doubles with each failure, up to this. */
const SETUP_RETRY_MS_MAX = 60_000
/** A request waits this long for the first attempt. It does not wait for later ones. */
const WAIT_MS_MAX = 15_000

/** The node that `setup` was given. Code that `setup` calls must not wait for `setup`. */
const nodeInSetup = keptInWork(new AsyncLocalStorage<Node>())

export class NodeKeeper {
  #options: KeptOptions
  #isWorker = false
  /** What requests get. It is undefined until the node is first wanted. */
  #outcome: Promise<Outcome> | undefined
  /** The end of the latest attempt. Attempts take turns. */
  #attempts: Promise<unknown> = Promise.resolve()
  #retry: NodeJS.Timeout | undefined
  #failedSetups = 0
  /** Ends the wait for a `setup` that has not returned, because an edit or the stop has come. */
  #abandonSetup: () => void = () => {}
  /** The node that has started, even if `setup` has failed since. */
  #running: { readonly node: Node; readonly createdWith: unknown } | undefined
  /** False if Next.js handles the signals, and ends the process. */
  #endsProcess = false
  #loggedFailure: string | undefined
  #isStopping = false
  #stopped: Promise<void> | undefined
  /** Resolves with the first outcome that no retry follows. */
  readonly #settled = Promise.withResolvers<Outcome>()
  /** Jobs must not inherit the context of the request that has caused a reload. */
  readonly #outsideRequests = detachedContext()

  constructor(options: KeptOptions) {
    this.#options = options
  }

  get isWorker(): boolean {
    return this.#isWorker
  }

  /** Takes the options of an edited module. In production, all bundles have the same ones. */
  reload(options: KeptOptions): void {
    if (!isNextDev()) return
    this.#options = options
    this.#abandonSetup()
    if (this.#outcome !== undefined) this.#outcome = this.#attempt()
  }

  start(): void {
    if (this.#outcome !== undefined || isNextBuild()) return
    warnOfOldNext()
    this.#endsProcess = this.#isWorker || process.listenerCount('SIGTERM') === 0
    if (!this.#endsProcess) stopWithNext(this)
    this.#outcome = this.#attempt()
  }

  async runWorker(): Promise<Node> {
    if (this.#outcome !== undefined)
      throw new InvalidOptionError(
        'the node of this process has already started: call runWorker once, before start or node',
      )
    this.#isWorker = true
    this.start()
    return nodeOf(await this.#settled.promise)
  }

  async node(): Promise<Node> {
    return nodeInSetup.getStore() ?? nodeOf(await this.#current())
  }

  async handle(request: Request): Promise<Response> {
    const outcome = await this.#current()
    const response = outcome.kind === 'ready' ? await outcome.handle(request) : notRunning()
    // A browser would send its next poll on the same connection, and so keep Next.js from closing.
    if (this.#isStopping) response.headers.set('connection', 'close')
    return response
  }

  beginStop(): void {
    this.#isStopping = true
    this.#abandonSetup()
    clearTimeout(this.#retry)
    if (this.#running === undefined) return
    const lifecycle = lifecycleOf(this.#running.node)
    lifecycle.endPolls()
    void lifecycle.stopConsumersAfterCalls()
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#attempts
      .then(() => this.#running?.node.stop())
      .catch((error: unknown) => console.error('mpreg: the node failed to stop', error))
    return this.#stopped
  }

  async #current(): Promise<Outcome> {
    this.start()
    if (this.#outcome === undefined) return unavailable(NO_NODE_IN_BUILD)
    const late = Promise.withResolvers<Outcome>()
    const timer = setTimeout(() => {
      late.resolve(unavailable('the node is still starting, or its setup has not returned'))
    }, WAIT_MS_MAX)
    return Promise.race([this.#latest(this.#outcome), late.promise]).finally(() => {
      clearTimeout(timer)
    })
  }

  /** If a reload starts another attempt meanwhile, this returns the outcome of that attempt. */
  async #latest(awaited: Promise<Outcome>): Promise<Outcome> {
    const outcome = await awaited
    const latest = this.#outcome ?? awaited
    return latest === awaited ? outcome : this.#latest(latest)
  }

  #attempt(): Promise<Outcome> {
    clearTimeout(this.#retry)
    const attempt: Promise<Outcome> = this.#outsideRequests(async () => {
      await this.#attempts
      const outcome = await this.#open().catch(failureOf)
      // An edit has overtaken this attempt if it is no longer the latest.
      if (this.#attempts === attempt) this.#conclude(outcome)
      return outcome
    })
    this.#attempts = attempt
    return attempt
  }

  #conclude(outcome: Outcome): void {
    this.#outcome = Promise.resolve(outcome)
    if (this.#isStopping) return
    const failure = outcome.kind === 'ready' ? undefined : outcome.error.message
    if (failure !== this.#loggedFailure) console.error(`mpreg: ${failure ?? 'the node is ready'}`)
    this.#loggedFailure = failure
    if (outcome.kind !== 'unavailable') this.#settled.resolve(outcome)
    else {
      const waitMs = RETRY_MS * 2 ** Math.max(this.#failedSetups - 1, 0)
      this.#retry = setTimeout(() => void this.#attempt(), Math.min(waitMs, SETUP_RETRY_MS_MAX))
    }
  }

  async #open(): Promise<Outcome> {
    if (this.#isStopping) return unavailable('the server is stopping')
    const options = this.#options
    const { contract, encryption, separateWorkers, serverless, setup } = options
    const settings: SettingsInput = { development: isNextDev(), ...settingsIn(options) }
    refuseServerless()
    const isSplit = separateWorkers === true && !settings.development
    if (isSplit && !settings.databaseUrl) throw new InvalidOptionError(SHARING)
    const createdWith = [settings, comparable(encryption)]
    const before = this.#running
    if (before !== undefined && !isDeepStrictEqual(before.createdWith, createdWith))
      await before.node.stop()
    const node = await hotNode(SCOPE, () => createDurableNode(settings, { contract, encryption }), {
      contract,
    })
    this.#running = { node, createdWith }
    if (this.#isStopping) return unavailable('the server is stopping')
    if (isSplit && !this.#isWorker) lifecycleOf(node).stopConsumers()
    if (this.#endsProcess && node.instanceId !== before?.node.instanceId)
      node.stopOnSignals({ servers: [() => this.beginStop()] })
    // An application without a login may have no route, so only its requests get that error.
    const handler = (): Handler => handlerFor(node, options)
    const handle =
      (options.authenticate ?? options.jwt) ? handler() : (request: Request) => handler()(request)
    const offered = serverless === undefined || this.#isWorker ? node : withoutFabric(node)
    const isSetUp = options === this.#options && (await this.#setUp(node, offered, setup))
    if (isSetUp) return { kind: 'ready', node: offered, handle }
    return unavailable('the server has reloaded or stopped before its setup returned')
  }

  /** Resolves with false if `setup` is abandoned. A `setup` that fails leaves nothing defined. */
  async #setUp(
    node: Node,
    offered: Node & ScopeMethods,
    setup: KeptOptions['setup'],
  ): Promise<boolean> {
    const abandoned = Promise.withResolvers<boolean>()
    this.#abandonSetup = () => abandoned.resolve(false)
    const returned = nodeInSetup.run(offered, async () => {
      await setup?.(offered, { isWorker: this.#isWorker })
      return true
    })
    try {
      const isSetUp = await Promise.race([returned, abandoned.promise])
      this.#failedSetups = 0
      return isSetUp
    } catch (error) {
      this.#failedSetups += 1
      node.scope(SCOPE)
      throw error
    }
  }
}

/** Each reload creates new functions, so only their text shows an edit. */
function comparable(encryption: KeptOptions['encryption']): unknown[] {
  return Object.values(encryption ?? {}).map((one) =>
    typeof one === 'function' ? String(one) : one,
  )
}

async function createDurableNode(
  given: SettingsInput,
  deps: Pick<KeptOptions, 'contract' | 'encryption'>,
): Promise<Node> {
  const node = await createNode(given, deps)
  // The keeper tries again itself, so that requests, reloads and the stop need not wait.
  lifecycleOf(node).skipDatabaseWait()
  // Outside `next dev`, a server is in production whatever `NODE_ENV` says. It fails at its start,
  // because its routes define no queue before the first request.
  if (node.settings.persistenceConfig === null && !node.settings.development)
    throw new NoStorageError("the application's jobs and runs")
  return node
}

function nodeOf(outcome: Outcome): Node {
  if (outcome.kind === 'ready') return outcome.node
  throw outcome.error
}

function failureOf(error: unknown): Outcome {
  if (
    error instanceof InvalidOptionError ||
    error instanceof NoStorageError ||
    error instanceof SettingsError
  )
    return { kind: 'refused', error }
  const reason = error instanceof Error ? error.message : String(error)
  const remedy = Object(error).code === 'storage_in_use' ? `. ${SHARING}` : ''
  return unavailable(`the node is not ready, and tries again: ${reason}${remedy}`, error)
}

function unavailable(message: string, cause?: unknown): Outcome {
  return { kind: 'unavailable', error: new NodeUnavailableError(message, { cause }) }
}
