/** Connects to one address, with and without encryption in the order that `sslmode` gives. */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Client, ClientConfig } from 'pg'
import { ConnectError, isFull, sqlStateOf, URL_SETTING } from '../postgres-error.ts'
import { driverClass } from './driver-class.ts'
import { type Encryption, encryptionOf, namesTlsFile } from './encryption.ts'
import { type Login, logIn } from './login.ts'
import type { Parameters } from './parameters.ts'
import { type Address, isUnixSocket, offersTls, openSocket, startTls } from './socket.ts'
import { tlsOptions } from './tls-options.ts'

export interface Dialled {
  readonly client: Client
  readonly isEncrypted: boolean
}

const CONNECT_MS = 5_000
const TIMER_MS_MAX = 2 ** 31 - 1
const REFUSED_BY_RULE = '28000'
/** PostgreSQL refuses a login with class 28, and PgBouncer with a protocol violation. */
const REFUSED_LOGIN = /^(?:28|08P01)/
/** Poolers have no code of their own for this. */
const POOLER_NEEDS_TLS = /\bSSL\b.{0,200} required/

export async function dial(
  parameters: Parameters,
  address: Address,
  driver: ClientConfig,
): Promise<Dialled> {
  const encryption = encryptionOf(parameters, isUnixSocket(address))
  const login = { Client: await driverClass(), driver, parameters, address }
  const { use } = encryption
  const first = new Attempt(login, encryption, use === 'allow' ? 'never' : use)
  try {
    return await first.run()
  } catch (error) {
    if (!first.mayTryOtherKind(error)) throw error
    const second = new Attempt(login, encryption, use === 'allow' ? 'always' : 'never')
    return second.run().catch((next: unknown) => {
      // If the server takes no connections of the second kind, the first error is the real cause.
      throw isWrongKind(next) ? error : next
    })
  }
}

class NoTlsError extends ConnectError {}

function isWrongKind(error: unknown): boolean {
  if (error instanceof NoTlsError || sqlStateOf(error) === REFUSED_BY_RULE) return true
  return 'severity' in Object(error) && POOLER_NEEDS_TLS.test((error as Error).message)
}

class Attempt {
  readonly #login: Login
  readonly #encryption: Encryption
  readonly #use: Exclude<Encryption['use'], 'allow'>
  /** Whether the server has been offered a handshake, and the time is not yet up. */
  #isTryingTls = false
  #isHandshakeDone = false

  constructor(login: Login, encryption: Encryption, use: Exclude<Encryption['use'], 'allow'>) {
    this.#login = login
    this.#encryption = encryption
    this.#use = use
  }

  async run(): Promise<Dialled> {
    const { address, parameters } = this.#login
    const ending = new AbortController()
    const seconds = Number(parameters.get('connect_timeout'))
    const timer = setTimeout(
      () => {
        this.#isTryingTls = false
        ending.abort(new Error('timeout expired'))
      },
      seconds > 0 ? Math.min(seconds * 1000, TIMER_MS_MAX) : CONNECT_MS,
    )
    try {
      const socket = await this.#negotiate(await openSocket(address, ending.signal), ending.signal)
      return { client: await logIn(socket, this.#login), isEncrypted: socket instanceof TLSSocket }
    } catch (error) {
      ending.abort(error)
      throw error
    } finally {
      clearTimeout(timer)
    }
  }

  /** Whether the attempt may have failed only because it was encrypted, or because it was not. */
  mayTryOtherKind(error: unknown): boolean {
    const { use } = this.#encryption
    const isFromServer = 'severity' in Object(error)
    const isRefused =
      isFromServer && REFUSED_LOGIN.test(String(sqlStateOf(error))) && !isFull(error)
    if (use === 'allow') return isRefused
    if (use !== 'prefer' || !this.#isTryingTls) return false
    if (isFromServer) return isRefused
    const { parameters } = this.#login
    // If TLS fails with the certificates that the URL names, the user must hear of it.
    if (namesTlsFile(parameters)) return false
    // With TLS 1.3, a client certificate is rejected after the handshake, and libpq then gives up.
    // Without `sslmode`, the `pg` driver gets in, because it never tries encryption.
    return !this.#isHandshakeDone || parameters.get('sslmode') === undefined
  }

  async #negotiate(socket: Socket, signal: AbortSignal): Promise<Socket> {
    const { address, parameters } = this.#login
    if (this.#use === 'never') return socket
    if (this.#encryption.isDirect || (await offersTls(socket))) {
      const options = tlsOptions(parameters, this.#encryption, address.host)
      this.#isTryingTls = true
      const secure = await startTls(socket, options, signal)
      this.#isHandshakeDone = true
      return secure
    }
    if (this.#use === 'prefer') return socket
    const demands = ['sslmode', 'sslrootcert', 'sslcert', 'channel_binding', 'requiressl']
      .filter((keyword) => parameters.get(keyword) !== undefined)
      .map((keyword) => parameters.describe(keyword))
    throw new NoTlsError(
      `offers no encryption: switch it on there, or write sslmode=disable in ${URL_SETTING} instead of ${demands.join(' and ') || 'its parameters for TLS'}`,
    )
  }
}
