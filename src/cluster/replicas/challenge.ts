/**
 * How two replicas prove to each other that they hold the keys that the database lists for them.
 *
 * 1. The dialler sends its id and a nonce, as the bearer token of the WebSocket handshake.
 * 2. The listener sends its own id and nonce, and signs both ids and both nonces.
 * 3. The dialler checks that signature, and that this listener is registered at the address that it
 *    dialled. Only then does it sign the same.
 *
 * The nonces prevent a replay. The ids and the check of the address prevent a host that has
 * inherited a dead replica's address from relaying the exchange to a live one. Each side signs its
 * role too, so a signature cannot be reflected. This is the three-pass mutual authentication of
 * ISO/IEC 9798-3. It does not protect what follows from an attacker on the path, which takes TLS.
 */
import { createPublicKey, generateKeyPairSync, type KeyObject, sign, verify } from 'node:crypto'
import type { Env } from '../../core/base/index.ts'
import type { RegisteredReplica } from '../../core/storage/index.ts'
import { logOncePer, type OncePer } from '../../core/telemetry/index.ts'
import {
  CLOSE_POLICY_VIOLATION,
  type Connection,
  TransportConnectionError,
} from '../../core/transport/index.ts'

/** One side of one exchange. */
export interface Party {
  readonly id: string
  readonly nonce: string
}

type Role = 'dialler' | 'listener'
type Keyed = Pick<RegisteredReplica, 'publicKey'>

const SCHEME = 'mpreg-replica'
const TOKEN = /^Bearer mpreg-replica\.([0-9A-F]{16})\.([\w-]{32})$/
const LISTENER_PROOF = /^([0-9A-F]{16})\.([\w-]{32})\.([\w-]{86})$/
const WRONG_LISTENER = 'not the registered replica'
const UNANSWERED = 'no answer to the challenge'
const ID_BYTES = 8
const NONCE_BYTES = 24
const ANSWER_MS = 5_000
const WARNING_INTERVAL_MS = 600_000

/** Returns the replica that a handshake claims to come from. Nothing is proved yet. */
export function claimIn(headers: Readonly<Record<string, string>>): Party | undefined {
  const [, id, nonce] = TOKEN.exec(headers.authorization ?? '') ?? []
  return id === undefined || nonce === undefined ? undefined : { id, nonce }
}

export class Challenge {
  readonly id: string
  readonly publicKey: string
  readonly #env: Env
  readonly #clusterId: string
  readonly #privateKey: KeyObject
  readonly #warnings: OncePer

  constructor(env: Env, clusterId: string) {
    const { privateKey, publicKey } = generateKeyPairSync('ed25519')
    this.#env = env
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: WARNING_INTERVAL_MS })
    this.#clusterId = clusterId
    this.#privateKey = privateKey
    this.id = Buffer.from(env.random.bytes(ID_BYTES)).toString('hex').toUpperCase()
    this.publicKey = publicKey.export({ format: 'jwk' }).x as string
  }

  /**
   * Opens a connection, and resolves with it once the listener has proved itself.
   * @param listenerOf Finds a replica by its id, if it is registered at the dialled address.
   */
  async dial(
    connect: (authToken: string) => Promise<Connection>,
    listenerOf: (id: string) => Promise<Keyed | undefined>,
  ): Promise<Connection> {
    const dialler = this.#party()
    const connection = await connect(`${SCHEME}.${dialler.id}.${dialler.nonce}`)
    const answer = await new Promise<string | undefined>((resolve) =>
      this.#receiveOne(connection, resolve),
    )
    const [, id = '', nonce = '', signature = ''] = LISTENER_PROOF.exec(answer ?? '') ?? []
    const listener = { id, nonce }
    const registered = id === '' ? undefined : await listenerOf(id)
    const isProved =
      registered !== undefined &&
      isSigned(this.#transcript('listener', dialler, listener), signature, registered)
    if (isProved && connection.send(this.#sign('dialler', dialler, listener))) return connection
    connection.close(CLOSE_POLICY_VIOLATION, answer === undefined ? UNANSWERED : WRONG_LISTENER)
    const why =
      answer === undefined
        ? ': it gave no answer, so check whether it is stopping or overloaded'
        : ''
    throw new TransportConnectionError(
      `${connection.remote} has not proved that it is the replica which registered that address${why}`,
    )
  }

  /**
   * Challenges a connection that claims to come from a replica.
   * @param done Called before any further message is delivered, so that it can attach its handlers.
   *   It is not called if no answer comes, because that says nothing about the dialler's key.
   */
  answer(connection: Connection, dialler: Party & Keyed, done: (isProved: boolean) => void): void {
    const listener = this.#party()
    this.#receiveOne(connection, (signature) => {
      if (signature === undefined) return this.#giveUp(connection)
      const isProved = isSigned(this.#transcript('dialler', dialler, listener), signature, dialler)
      if (!isProved) connection.close(CLOSE_POLICY_VIOLATION, 'not a registered replica')
      done(isProved)
    })
    connection.send(`${listener.id}.${listener.nonce}.${this.#sign('listener', dialler, listener)}`)
  }

  #giveUp(connection: Connection): void {
    connection.close(CLOSE_POLICY_VIOLATION, UNANSWERED)
    const text = `the replica at ${connection.remote} has not finished its handshake, and will try again`
    this.#warnings.log('unanswered', (more) =>
      this.#env.log
        .scope('server')
        .warn(`${text}${more}. If this recurs, read its log, and check whether it is overloaded`),
    )
  }

  /**
   * Calls `receive` once: with the next message, or with undefined if none arrives in time. A
   * malformed message and the rejection of this side's proof count as an empty message.
   */
  #receiveOne(connection: Connection, receive: (text: string | undefined) => void): void {
    let isOpen = true
    const end = (text?: string): void => {
      if (!isOpen) return
      isOpen = false
      cancel()
      receive(text)
    }
    const cancel = this.#env.timers.after(ANSWER_MS, () => end())
    connection.attach({
      message: end,
      malformed: () => end(''),
      close: ({ reason }) => end(reason === WRONG_LISTENER ? '' : undefined),
    })
  }

  #party(): Party {
    const nonce = Buffer.from(this.#env.random.bytes(NONCE_BYTES)).toString('base64url')
    return { id: this.id, nonce }
  }

  #sign(role: Role, dialler: Party, listener: Party): string {
    const transcript = this.#transcript(role, dialler, listener)
    return sign(null, transcript, this.#privateKey).toString('base64url')
  }

  #transcript(role: Role, dialler: Party, listener: Party): Buffer {
    const ends = [dialler.id, dialler.nonce, listener.id, listener.nonce]
    return Buffer.from(JSON.stringify([SCHEME, role, this.#clusterId, ...ends]))
  }
}

function isSigned(transcript: Buffer, signature: string, { publicKey: x }: Keyed): boolean {
  try {
    const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } })
    return verify(null, transcript, key, Buffer.from(signature, 'base64url'))
  } catch {
    // The registered key is damaged.
    return false
  }
}
