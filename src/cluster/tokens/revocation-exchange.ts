/**
 * Distributes revocations to all nodes using {@link RecordExchange}.
 *
 * People's names are removed before revocations go to other clusters. The exchange cannot be abused
 * to revoke other people's tokens, because it reveals a token's id only once that token is revoked.
 */
import type { Env } from '../../core/base/index.ts'
import { type RevokedToken, readRevokedTokens, revokedTokensFrame } from '../../core/wire/index.ts'
import type { PeerSender } from '../fabric/index.ts'
import { RecordExchange } from '../records/index.ts'

export interface RevocationExchangeDeps {
  readonly timers: Env['timers']
  readonly clusterId: string
  readonly links: Pick<PeerSender, 'clusterOf' | 'connectedWith' | 'has' | 'send'>
  /** Returns all revocations that this node knows. */
  known(): readonly RevokedToken[]
  /** @returns The revocations that were new to this node. */
  learn(revoked: readonly RevokedToken[]): readonly RevokedToken[]
}

export class RevocationExchange extends RecordExchange<RevokedToken> {
  /** Resolves when a neighbour has sent its revocation list. */
  readonly informed: Promise<void>
  readonly #markInformed: () => void

  constructor({ clusterId, links, ...deps }: RevocationExchangeDeps) {
    const isSibling = (nodeId: string): boolean => links.clusterOf(nodeId) === clusterId
    super({
      ...deps,
      links,
      extension: 'tokens/1',
      audienceOf: (nodeId) => String(isSibling(nodeId)),
      frameFor(nodeId, revoked) {
        const isOwn = isSibling(nodeId)
        return revokedTokensFrame(
          isOwn ? revoked : revoked.map((one) => ({ ...one, name: '', by: '' })),
        )
      },
    })
    const { promise, resolve } = Promise.withResolvers<void>()
    this.informed = promise
    this.#markInformed = resolve
  }

  /** @throws {FrameError} If the payload is invalid. */
  receiveFrame(from: string, payload: unknown): void {
    this.receive(from, readRevokedTokens(payload))
    this.#markInformed()
  }
}
