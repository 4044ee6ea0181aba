/**
 * Tracks the expiry time of the certificate that a node presents. After a renewal, it reports the
 * new certificate as soon as that is in use.
 */
import { X509Certificate } from 'node:crypto'
import { type Cancel, type Env, withoutSpans } from '../../base/index.ts'
import type { TlsOptions } from '../transport.ts'
import { readTlsFiles } from './certificate-files.ts'
import { CERTIFICATE_POLL_MS, fingerprint } from './tls.ts'

export class OwnCertificate {
  readonly file: string
  readonly #options: TlsOptions
  readonly #files: readonly string[]
  readonly #cancel: Cancel
  #state: string | undefined
  #endsAt: number | undefined

  constructor(
    { timers }: Pick<Env, 'timers'>,
    options: TlsOptions & { readonly certFile: string },
  ) {
    this.file = options.certFile
    this.#options = options
    this.#files = [options.certFile, ...(options.keyFile === undefined ? [] : [options.keyFile])]
    void withoutSpans(() => this.#refresh())
    this.#cancel = timers.every(CERTIFICATE_POLL_MS, () => this.#refresh())
  }

  /**
   * The earliest expiry time in the certificate chain, in Unix seconds. It is undefined until the
   * files have been read.
   */
  get endsAt(): number | undefined {
    return this.#endsAt
  }

  stop(): void {
    this.#cancel()
  }

  async #refresh(): Promise<void> {
    const state = await fingerprint(this.#files)
    if (state === this.#state) return
    try {
      // Listeners and dialers reject invalid files and keep their current certificate, so the same
      // check applies here.
      const { cert = '' } = await readTlsFiles(this.#options, { isValidNow: true })
      const ends = cert
        .split(/(?=-----BEGIN)/)
        .filter((one) => one.trim() !== '')
        .map((one) => Date.parse(new X509Certificate(one).validTo) / 1000)
      this.#endsAt = Math.min(...ends)
      this.#state = state
    } catch {
      // The listener logs the reason, so the error is ignored here.
    }
  }
}
