/**
 * Reminds an operator to renew the certificate of a listener: nobody can connect once it has
 * expired, and the node itself notices nothing.
 */
import { X509Certificate } from 'node:crypto'
import type { TransportContext } from '../context.ts'

const DAY_MS = 86_400_000
/** Before the end; each is logged once. Renewal tools replace certificates weeks before. */
const NOTICES_MS = [7 * DAY_MS, DAY_MS, 0]

export class CertificateExpiry {
  readonly #context: TransportContext
  readonly #file: string
  #endMs = Number.POSITIVE_INFINITY
  /** How many of the notices are behind. */
  #given = 0

  constructor(context: TransportContext, file: string) {
    this.#context = context
    this.#file = file
  }

  /** @param chain in PEM, from now on in use; the certificate of the node comes first */
  follow(chain: string): void {
    const endMs = Date.parse(new X509Certificate(chain).validTo)
    if (endMs !== this.#endMs) this.#given = 0
    this.#endMs = endMs
  }

  check(): void {
    const { env, log } = this.#context
    const leftMs = this.#endMs - env.clock.wall() * 1000
    const due = NOTICES_MS.filter((noticeMs) => leftMs <= noticeMs).length
    if (due <= this.#given) return
    this.#given = due
    const end = new Date(this.#endMs).toISOString()
    const remedy = 'Put a renewed one in its place: it is used without a restart'
    if (leftMs > 0) log.warn(`Certificate ${this.#file} expires at ${end}. ${remedy}`)
    else
      log.error(
        `Certificate ${this.#file} expired at ${end}: clients and other nodes refuse it. ${remedy}`,
      )
  }
}
