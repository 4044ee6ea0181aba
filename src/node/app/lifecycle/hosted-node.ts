/**
 * The code that the framework plugins share. The framework is given a node or its settings, and
 * starts and stops that node.
 */
import type { FastifyInstance } from 'fastify'
import type { LogScope } from '../../../core/base/index.ts'
import type { SettingsInput } from '../../../core/settings/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import type { Attachment, AttachOptions } from '../web/attach-api.ts'
import { createNode } from './create-node.ts'
import type { Node } from './node-api.ts'

/**
 * A typed or untyped node. Both are the same object at run time, but only these members have the
 * same type in both.
 */
type AnyNode = Pick<Node, 'attach' | 'endpoints' | 'start' | 'stop' | 'stopOnSignals'>

export interface HostedNodeOptions extends Omit<AttachOptions, 'closeServer'> {
  /** The settings of the node to create. */
  readonly settings?: SettingsInput | undefined
  /**
   * Your own node, instead of `settings`. It is started unless it is already running, and is
   * stopped with the application.
   */
  readonly node?: AnyNode | undefined
}

/**
 * @throws {InvalidOptionError} If both `node` and `settings` are given.
 * @throws {SettingsError} If the settings are invalid.
 */
export async function hostedNode({ node, settings }: HostedNodeOptions): Promise<Node> {
  if (node !== undefined && settings !== undefined)
    throw new InvalidOptionError(
      "give 'node' or 'settings', not both: a node has its settings already",
    )
  return (node as Node | undefined) ?? (await createNode(settings))
}

/** The members that every node has for frameworks whose applications start and close in phases. */
export interface HostedLifecycle {
  /** The node reports that it is not ready while this is false. */
  isApplicationReady: boolean
  /**
   * Leaves service, and waits for the running consumers and calls. Afterwards only the application
   * itself can call its functions, and it can still publish and send until the node stops.
   * @param stopHandlers Stops the framework's consumers, once no running call may wait for them.
   */
  finishWork(stopHandlers: () => Promise<void>): Promise<void>
  /** Lets present and future consumers take no more messages. `stop` waits for their handlers. */
  stopConsumers(): void
  /** Like {@link stopConsumers}, once the running calls that may wait for a job have ended. */
  stopConsumersAfterCalls(): Promise<void>
  /** Ends the long polls and streams of route handlers, and lets their calls finish. */
  endPolls(): void
  /** Lets `start` fail if the database is down, instead of waiting for it. */
  skipDatabaseWait(): void
  /** Lets `stop` abort the running calls, instead of waiting for them. */
  skipCallWait(): void
  /** A node that stops awaits these after its consumers. They must not reject. */
  readonly cleanUps: Set<() => Promise<void>>
  /** The log for failures of the application's hooks. */
  readonly log: LogScope
}

export function lifecycleOf(node: Node): HostedLifecycle {
  return node as Node & HostedLifecycle
}

export function attachOptionsOf(options: HostedNodeOptions): AttachOptions {
  const { node: _node, settings: _settings, ...attachOptions } = options
  return attachOptions
}

export async function startUnlessRunning(node: Node): Promise<void> {
  if (node.endpoints.length === 0) await node.start()
}

/**
 * Some Fastify requests bypass its server: those from `app.inject`, and those to the second address
 * of `localhost`.
 */
export function serveInFastify(app: FastifyInstance, attachment: Attachment): void {
  app.addHook('onRequest', (request, reply, done) => {
    if (attachment.handle(request.raw, reply.raw)) reply.hijack()
    done()
  })
}
