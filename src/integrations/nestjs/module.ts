/**
 * The module has three parts because of the order of Nest's hooks. The core is global, so it starts
 * first, and other modules can use the node in `onModuleInit`. `MpregModule` connects the decorated
 * methods and finally stops the node. The gate starts last and is destroyed first, so it makes the
 * node ready, and finishes the running work while every provider is still usable.
 */
import {
  type DynamicModule,
  type FactoryProvider,
  Inject,
  type InjectionToken,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  type OnModuleInit,
} from '@nestjs/common'
import {
  ApplicationConfig,
  DiscoveryModule,
  DiscoveryService,
  HttpAdapterHost,
  ModulesContainer,
} from '@nestjs/core'
import {
  attachOptionsOf,
  type HostedNodeOptions,
  hostedNode,
  lifecycleOf,
  type Node,
  serveInFastify,
  startUnlessRunning,
} from '../../node/app/index.ts'
import { Guards } from './guards.ts'
import { Handlers } from './handlers.ts'

/**
 * The options of the module. `path`, `dashboard` and `gateway` apply only if the application has a
 * web server.
 */
export interface MpregModuleOptions extends HostedNodeOptions {
  /**
   * Whether the application's global guards run before functions too. An application that has
   * global guards and decorated methods does not start until this is set. No guard can run for
   * subscribers and consumers, so an application that has those must write `'functions'` instead of
   * `true`.
   */
  readonly globalGuards?: boolean | 'functions' | undefined
}

export interface MpregModuleAsyncOptions {
  readonly imports?: DynamicModule['imports']
  /** The providers to inject as the arguments of `useFactory`. */
  readonly inject?: FactoryProvider['inject']
  useFactory(...providers: never[]): MpregModuleOptions | Promise<MpregModuleOptions>
}

/** The injection token of the node. */
export const MPREG_NODE = Symbol('MPREG_NODE')
const OPTIONS = Symbol('MPREG_OPTIONS')

/** Injects the node. This works in every module of the application. */
export function InjectMpreg(): PropertyDecorator & ParameterDecorator {
  return Inject(MPREG_NODE)
}

/**
 * The NestJS module that runs the node. Import it once, in the root module. To stop on signals,
 * call `app.enableShutdownHooks()` instead of `stopOnSignals`.
 */
export class MpregModule implements OnApplicationBootstrap, OnModuleDestroy, OnApplicationShutdown {
  readonly #node: Node
  readonly #handlers: Handlers

  constructor(
    node: Node,
    discovery: DiscoveryService,
    config: ApplicationConfig = new ApplicationConfig(),
    { globalGuards }: MpregModuleOptions = {},
  ) {
    this.#node = node
    this.#handlers = new Handlers(node, discovery, new Guards(config, globalGuards))
  }

  static forRoot(options: MpregModuleOptions = {}): DynamicModule {
    return MpregModule.forRootAsync({ useFactory: () => options })
  }

  static forRootAsync({
    imports = [],
    inject = [],
    useFactory,
  }: MpregModuleAsyncOptions): DynamicModule {
    const core: DynamicModule = {
      module: MpregCoreModule,
      global: true,
      imports,
      providers: [
        { provide: OPTIONS, inject, useFactory },
        { provide: MPREG_NODE, inject: [OPTIONS], useFactory: hostedNode },
      ],
      exports: [MPREG_NODE, OPTIONS],
    }
    return { module: MpregModule, imports: [core, DiscoveryModule, MpregGateModule] }
  }

  /** Every `onModuleInit` has run by now, so no call reaches a provider that is not ready. */
  onApplicationBootstrap(): void {
    this.#handlers.connectAll()
  }

  /** The gate calls this before any other provider is destroyed. A second call does nothing. */
  onModuleDestroy(): Promise<void> {
    return this.#handlers.stop()
  }

  /** The web server has finished its requests by now. */
  onApplicationShutdown(): Promise<void> {
    return this.#node.stop()
  }
}

class MpregCoreModule implements OnModuleInit {
  readonly #node: Node
  readonly #options: MpregModuleOptions
  readonly #http: HttpAdapterHost

  constructor(node: Node, options: MpregModuleOptions, http: HttpAdapterHost) {
    this.#node = node
    this.#options = options
    this.#http = http
    lifecycleOf(node).isApplicationReady = false
  }

  async onModuleInit(): Promise<void> {
    // A standalone application context has no HTTP adapter.
    const { httpAdapter } = this.#http
    if (httpAdapter) {
      const { globalGuards: _, ...hosted } = this.#options
      const attachment = this.#node.attach(httpAdapter.getHttpServer(), attachOptionsOf(hosted))
      if (httpAdapter.getType() === 'fastify') serveInFastify(httpAdapter.getInstance(), attachment)
    }
    await startUnlessRunning(this.#node)
  }
}

/** Less than the distance of the root module, which is otherwise the first to be destroyed. */
const GATE_DISTANCE = -1

class MpregGateModule implements OnApplicationBootstrap, OnModuleDestroy {
  readonly #node: Node
  readonly #modules: ModulesContainer

  constructor(node: Node, modules: ModulesContainer) {
    this.#node = node
    this.#modules = modules
    // Nest orders its hooks by each module's distance from the root. It computes the distances
    // before it creates any provider, and reads them afterwards.
    for (const module of modules.values())
      if (module.metatype === MpregGateModule) module.distance = GATE_DISTANCE
  }

  onApplicationBootstrap(): void {
    lifecycleOf(this.#node).isApplicationReady = true
  }

  async onModuleDestroy(): Promise<void> {
    const lifecycle = lifecycleOf(this.#node)
    lifecycle.isApplicationReady = false
    await lifecycle.finishWork(async () => {
      for (const { instance } of this.#modules.values())
        if (instance instanceof MpregModule) await instance.onModuleDestroy()
    })
  }
}

injectInto(MpregGateModule, [MPREG_NODE, ModulesContainer])
injectInto(MpregModule, [MPREG_NODE, DiscoveryService, ApplicationConfig, OPTIONS])
injectInto(MpregCoreModule, [MPREG_NODE, OPTIONS, HttpAdapterHost])

/**
 * Applies `Inject` by calling it as a function, because decorators are not erasable TypeScript
 * syntax.
 */
function injectInto(type: object, parameters: readonly InjectionToken[]): void {
  for (const [index, token] of parameters.entries()) Inject(token)(type, undefined, index)
}
