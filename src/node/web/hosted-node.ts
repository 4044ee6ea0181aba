/**
 * What the plugins for frameworks share: the framework gets a node or its settings, starts it, and
 * stops it.
 */
import type { FastifyInstance } from 'fastify'
import type { SettingsInput } from '../../settings/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'
import { createNode } from '../lifecycle/create-node.ts'
import type { Node } from '../lifecycle/node-api.ts'
import type { Attachment, AttachOptions } from './attach-api.ts'

/**
 * A node with or without the types of an interface. Both are the same object, but only these
 * members have the same type.
 */
type AnyNode = Pick<Node, 'attach' | 'endpoints' | 'start' | 'stop' | 'stopOnSignals'>

export interface HostedNodeOptions extends Pick<AttachOptions, 'dashboard' | 'gateway' | 'path'> {
  /** Of the node that is created. */
  readonly settings?: SettingsInput | undefined
  /**
   * A node of your own, in place of `settings`. It is started unless it runs, and stopped with the
   * application.
   */
  readonly node?: AnyNode | undefined
}

/** @throws InvalidOptionError, SettingsError */
export async function hostedNode({ node, settings }: HostedNodeOptions): Promise<Node> {
  if (node !== undefined && settings !== undefined)
    throw new InvalidOptionError(
      "give 'node' or 'settings', not both: a node has its settings already",
    )
  return (node as Node | undefined) ?? (await createNode(settings))
}

export function attachOptionsOf(options: HostedNodeOptions): AttachOptions {
  const { node: _node, settings: _settings, ...attachOptions } = options
  return attachOptions
}

export async function startUnlessRunning(node: Node): Promise<void> {
  if (node.endpoints.length === 0) await node.start()
}

/**
 * Some requests of Fastify bypass its server: those of `app.inject`, and those to the second
 * address of `localhost`.
 */
export function serveInFastify(app: FastifyInstance, attachment: Attachment): void {
  app.addHook('onRequest', (request, reply, done) => {
    if (attachment.handle(request.raw, reply.raw)) reply.hijack()
    done()
  })
}
