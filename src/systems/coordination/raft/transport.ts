/**
 * Carries the messages of members of the coordination group as control messages of the fabric. They
 * are addressed to ids of members, which change with their storage: a node that came back with an
 * empty one gets no messages for its former member.
 */
import type { Env, LogScope } from '../../../base/index.ts'
import type { MessageRouter } from '../../../fabric/index.ts'
import { errorLine, type FabricMessage, RawJson } from '../../../wire/index.ts'
import type { RaftFrame } from './messages.ts'
import { readFrame } from './read-frame.ts'

export const COORDINATION_TOPICS = 'mpreg.coordination.'

export class RaftTransport {
  readonly #log: LogScope
  readonly #router: Pick<MessageRouter, 'send'>
  /** What the ids of messages begin with. */
  readonly #run: string
  #sent = 0

  constructor({ log, random }: Pick<Env, 'log' | 'random'>, router: Pick<MessageRouter, 'send'>) {
    this.#log = log.scope('raft.rpc')
    this.#router = router
    this.#run = `raft_${random.ulid()}`
  }

  /** @param node its URL. A lost message is not repeated here: Raft does that */
  send(node: string, frame: RaftFrame): void {
    if (this.#log.debugOn) this.#log.debug(`${nameOf(frame)} target=${node}`)
    const id = `${this.#run}_${++this.#sent}`
    const topic = `${COORDINATION_TOPICS}member`
    const payload = new RawJson(JSON.stringify(frame))
    this.#router.send({ id, topic, type: 'control', payload }, { node })
  }

  /** Undefined: it is no message of a group. */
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
