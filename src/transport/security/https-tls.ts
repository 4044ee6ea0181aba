/** TLS for a web server beside the fabric, with the certificate of the node. */
import type { Server } from 'node:tls'
import type { Cancel, Env } from '../../base/index.ts'
import { createTransportContext } from '../context.ts'
import type { TlsOptions } from '../transport.ts'
import { loadServerTls, type ServerTlsOptions, TLS_VERSION_MIN, watchCertificates } from './tls.ts'

export interface HttpsTls {
  readonly options: ServerTlsOptions
  /**
   * Replaces the certificate of the running server when its files change.
   * @returns how to stop
   */
  follow(server: Server): Cancel
}

/**
 * Clients may show a certificate where `caFile` says who signs them; none has to.
 * @throws CertificateError (by way of the promise)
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
