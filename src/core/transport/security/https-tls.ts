/**
 * The TLS setup for an HTTPS server that runs alongside the fabric and uses the node's certificate.
 */
import type { Server } from 'node:tls'
import type { Cancel, Env } from '../../base/index.ts'
import { createTransportContext } from '../context.ts'
import type { TlsOptions } from '../transport.ts'
import { loadServerTls, type ServerTlsOptions, TLS_VERSION_MIN, watchCertificates } from './tls.ts'

export interface HttpsTls {
  readonly options: ServerTlsOptions
  /**
   * Replaces the certificate of the running server whenever its files change.
   * @returns A function that stops watching the files.
   */
  follow(server: Server): Cancel
}

/**
 * Loads the TLS setup for an HTTPS server. If `caFile` is set, clients may present a certificate
 * signed by that CA, but they do not have to. Rejects with CertificateError if the files are
 * unusable.
 */
export async function loadHttpsTls(env: Env, files: TlsOptions): Promise<HttpsTls> {
  const options = await loadServerTls('https', files)
  return {
    options: { ...options, requestCert: files.caFile !== undefined },
    follow(server) {
      const { stop } = watchCertificates(createTransportContext(env), files, (material) =>
        server.setSecureContext({ ...material, minVersion: TLS_VERSION_MIN }),
      )
      return stop
    },
  }
}
