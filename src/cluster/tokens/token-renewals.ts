/** Lets a client replace a signed token that is about to expire, on its open connection. */
import type { Clock } from '../../core/base/index.ts'
import {
  type AccessOptions,
  type Connection,
  RENEWS_HEADER,
  type RemoteIdentity,
} from '../../core/transport/index.ts'
import { TOKEN_EXPIRING_FRAME } from '../../core/wire/index.ts'

type Token = RemoteIdentity['token']

/** A client is asked for a new token from this long before the expiry. */
const RENEWAL_SECONDS = 60

export class TokenRenewals {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #readSigned: AccessOptions['readSigned']
  readonly #renewed = new WeakMap<Connection, Token>()
  /** A client gets one verification for each time that it was asked. */
  readonly #asked = new WeakSet<Connection>()

  constructor(clock: Pick<Clock, 'wall'>, readSigned: AccessOptions['readSigned']) {
    this.#clock = clock
    this.#readSigned = readSigned
  }

  /** Returns the token that currently admits a connection, if it is a signed one. */
  tokenOf(connection: Connection): Token {
    return this.#renewed.get(connection) ?? connection.identity.token
  }

  askIfDue(connection: Connection): void {
    const token = this.tokenOf(connection)
    if (token === undefined || connection.headers[RENEWS_HEADER] === undefined) return
    if (token.expiresAt - this.#clock.wall() > RENEWAL_SECONDS) return
    this.#asked.add(connection)
    connection.send(TOKEN_EXPIRING_FRAME)
  }

  /** Accepts only a token with the same name, because the connection's rights go by that name. */
  async renew(connection: Connection, text: unknown): Promise<void> {
    if (typeof text !== 'string' || !this.#asked.delete(connection)) return
    // A token that cannot be verified renews nothing, and the old one then expires.
    const found = await this.#readSigned?.(text).catch(() => undefined)
    if (found !== undefined && 'method' in found && found.name === connection.identity.name)
      this.#renewed.set(connection, found.token)
  }
}
