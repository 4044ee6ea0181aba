/**
 * Revoked tokens on their way to all nodes, as {@link RecordExchange} sends them.
 *
 * Other clusters get no names of people. Nobody can revoke the tokens of others by this: their ids
 * are told only once they are revoked.
 */
import type { Env } from '../../base/index.ts'
import type { PeerSender } from '../../fabric/index.ts'
import { type RevokedToken, readRevokedTokens, revokedTokensFrame } from '../../wire/index.ts'
import { RecordExchange } from '../exchange/record-exchange.ts'

export interface RevocationExchangeDeps {
  readonly timers: Env['timers']
  readonly clusterId: string
  readonly links: Pick<PeerSender, 'clusterOf' | 'connectedWith' | 'has' | 'send'>
  /** All that are known here. */
  known(): readonly RevokedToken[]
  /** @returns those that are new here */
  learn(revoked: readonly RevokedToken[]): readonly RevokedToken[]
}

export class RevocationExchange extends RecordExchange<RevokedToken> {
  /** Resolves when a neighbour has sent what it knows. */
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

  /** @throws FrameError */
  receiveFrame(from: string, payload: unknown): void {
    this.receive(from, readRevokedTokens(payload))
    this.#markInformed()
  }
}
