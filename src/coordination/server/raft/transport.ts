/**
 * Carries the messages of the coordination group's members as control messages of the fabric.
 * Messages are addressed to member ids, which change with the storage. A node that comes back with
 * an empty storage therefore accepts no messages meant for its former member.
 */

import type { MessageRouter } from '../../../cluster/fabric/index.ts'
import type { Env, LogScope } from '../../../core/base/index.ts'
import { errorLine, type FabricMessage, RawJson } from '../../../core/wire/index.ts'
import type { RaftFrame } from './messages.ts'
import { readFrame } from './read-frame.ts'

export const COORDINATION_TOPICS = 'mpreg.coordination.'

export class RaftTransport {
  readonly #log: LogScope
  readonly #router: Pick<MessageRouter, 'send'>
  /** The prefix of all message ids. */
  readonly #run: string
  #sent = 0

  constructor({ log, random }: Pick<Env, 'log' | 'random'>, router: Pick<MessageRouter, 'send'>) {
    this.#log = log.scope('raft.rpc')
    this.#router = router
    this.#run = `raft_${random.ulid()}`
  }

  /**
   * Sends a message. A lost message is not retried here, because Raft does that itself.
   * @param node The URL of the target node.
   */
  send(node: string, frame: RaftFrame): void {
    if (this.#log.debugOn) this.#log.debug(`${nameOf(frame)} target=${node}`)
    const id = `${this.#run}_${++this.#sent}`
    const topic = `${COORDINATION_TOPICS}member`
    const payload = new RawJson(JSON.stringify(frame))
    this.#router.send({ id, topic, type: 'control', payload }, { node })
  }

  /** Decodes a message. Returns undefined if it is not a valid Raft message. */
  read(message: FabricMessage): RaftFrame | undefined {
    let problem = 'no message of a group'
    try {
      const frame = readFrame(message.payload.text)
      if (frame !== undefined) return frame
    } catch (error) {
      problem = errorLine(error)
    }
    if (this.#log.debugOn) this.#log.debug(`message skipped reason=${problem}`)
    return undefined
  }
}

function nameOf({ body }: RaftFrame): string {
  if ('founding' in body) return `founding=${body.founding}`
  return body.request === undefined ? `answer=${body.answer?.kind}` : `request=${body.request.kind}`
}
