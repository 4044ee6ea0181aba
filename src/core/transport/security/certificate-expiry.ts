/**
 * Reminds the operator to renew a listener's certificate. Once it has expired, all connection
 * attempts fail, and the node would not notice that by itself.
 */
import { X509Certificate } from 'node:crypto'
import type { TransportContext } from '../context.ts'

const DAY_MS = 86_400_000
/**
 * The times before expiry at which a notice is logged, once each. Renewal tools replace
 * certificates weeks earlier than this.
 */
const NOTICES_MS = [7 * DAY_MS, DAY_MS, 0]

export class CertificateExpiry {
  readonly #context: TransportContext
  readonly #file: string
  #endMs = Number.POSITIVE_INFINITY
  /** The number of notices that have already come due. */
  #given = 0

  constructor(context: TransportContext, file: string) {
    this.#context = context
    this.#file = file
  }

  /**
   * @param chain The PEM certificate chain that is in use from now on, with the node's own
   *   certificate first.
   */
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
    const remedy = 'Replace it with a renewed one, which is used without a restart'
    if (leftMs > 0) log.warn(`Certificate ${this.#file} expires at ${end}. ${remedy}`)
    else
      log.error(
        `Certificate ${this.#file} expired at ${end}: clients and other nodes refuse it. ${remedy}`,
      )
  }
}
