/**
 * Converts certificate files into `node:tls` options for listeners and dialers.
 *
 * A secure scheme is never unencrypted. A listener without a certificate refuses to start, and
 * `verify: false` disables only the verification of the remote side, not encryption. A running
 * listener reloads its certificates when their files change. If the new files are broken, it logs
 * the error and keeps the old certificate.
 */

import { stat } from 'node:fs/promises'
import { isIP } from 'node:net'
import {
  createSecureContext,
  getCACertificates,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls'
import { type Cancel, withoutSpans } from '../../base/index.ts'
import type { TransportContext } from '../context.ts'
import { CertificateError, firstLine, TransportConnectionError } from '../errors.ts'
import type { TlsOptions } from '../transport.ts'
import { CertificateExpiry } from './certificate-expiry.ts'
import { type ReadOptions, readTlsFiles, type TlsMaterial } from './certificate-files.ts'

export const TLS_VERSION_MIN = 'TLSv1.2'

/**
 * How often a listener's certificate files are checked, in ms. Renewal tools replace them days
 * before the old certificates expire.
 */
export const CERTIFICATE_POLL_MS = 10_000

/**
 * Reads the files and checks that OpenSSL accepts them. Rejects with a CertificateError that names
 * the file or the mismatch.
 */
async function loadTlsMaterial(
  options: TlsOptions,
  readOptions?: ReadOptions,
): Promise<TlsMaterial> {
  const material = await readTlsFiles(options, readOptions)
  contextOf(contextOptions(material), options)
  return material
}

/**
 * @throws {CertificateError} If OpenSSL rejects the files, for example because a key is too short.
 */
function contextOf(
  contents: SecureContextOptions,
  { caFile, certFile }: TlsOptions,
): SecureContext {
  try {
    return createSecureContext(contents)
  } catch (error) {
    throw new CertificateError(
      `Unusable certificate or key (${certFile ?? caFile}): ${firstLine(error)}`,
      { cause: error },
    )
  }
}

/**
 * Checks the TLS files when a node starts. Rejects with CertificateError if they are unusable or a
 * certificate is not currently valid.
 */
export async function proveTlsFiles(options: TlsOptions): Promise<void> {
  // Skip the check for the many nodes without TLS files, because OpenSSL needs 4 ms to create its
  // first context.
  if (Object.values(options).every((file) => file === undefined)) return
  await loadTlsMaterial(options, { isValidNow: true })
}

/** Copies the CA list, because the `node:tls` types require a mutable array. */
function contextOptions({ ca, ...own }: TlsMaterial): SecureContextOptions {
  return { ...own, ...(ca && { ca: [...ca] }) }
}

export type ServerTlsOptions = SecureContextOptions & {
  readonly requestCert: boolean
  readonly rejectUnauthorized: boolean
}

/**
 * Loads the TLS options for a secure listener. Rejects with CertificateError if no usable
 * certificate is configured.
 */
export async function loadServerTls(
  protocol: string,
  options: TlsOptions | undefined,
): Promise<ServerTlsOptions> {
  if (options?.certFile === undefined)
    throw new CertificateError(
      `A ${protocol} listener needs a certificate: set certFile and keyFile`,
    )
  if (options.verify === true && options.caFile === undefined) {
    throw new CertificateError(
      `A ${protocol} listener that verifies client certificates needs the CA that signed them: set caFile`,
    )
  }
  const material = await loadTlsMaterial(options)
  const verify = options.verify === true
  return {
    ...contextOptions(material),
    minVersion: TLS_VERSION_MIN,
    requestCert: verify,
    rejectUnauthorized: verify,
  }
}

export interface ClientTlsOptions {
  readonly secureContext: SecureContext
  readonly rejectUnauthorized: boolean
  readonly servername: string
}

/**
 * Loads the TLS options for a secure dialer. The URL's host is sent as the SNI name, unless it is
 * an IP address.
 */
export async function loadClientTls(
  host: string,
  options: TlsOptions = NO_OPTIONS,
): Promise<ClientTlsOptions> {
  return {
    secureContext: clientContext(options, await readTlsFiles(options)),
    rejectUnauthorized: options.verify !== false,
    servername: isIP(host) === 0 ? host : '',
  }
}

const NO_OPTIONS: TlsOptions = {}

/**
 * Caches client contexts for as long as their files are unchanged, because loading the system's
 * hundreds of CA certificates takes 25 ms.
 */
const clientContexts = new WeakMap<
  TlsOptions,
  { readonly material: string; readonly context: SecureContext }
>()

function clientContext(options: TlsOptions, material: TlsMaterial): SecureContext {
  const text = JSON.stringify(material)
  const known = clientContexts.get(options)
  if (known?.material === text) return known.context
  const { ca, ...own } = material
  // Add the system's CAs explicitly, because the configured ones would otherwise replace them.
  const trusted = ca && { ca: [...getCACertificates('default'), ...ca] }
  const context = contextOf({ ...own, ...trusted, minVersion: TLS_VERSION_MIN }, options)
  clientContexts.set(options, { material: text, context })
  return context
}

/**
 * Returns the name in the verified client certificate: its common name, or else its first subject
 * alternative name, or else its serial number. Returns undefined if there is no verified
 * certificate.
 */
export function clientCertificateName(socket: TLSSocket): string | undefined {
  if (!socket.authorized) return undefined
  const { serialNumber, subject, subjectaltname: others } = socket.getPeerCertificate()
  const name = subject?.CN
  const common = Array.isArray(name) ? name[0] : name
  return common || firstAlternative(others ?? '') || `serial ${serialNumber}`
}

/**
 * Returns the first subject alternative name. Node.js formats the names as `DNS:a.example,
 * URI:spiffe://b`, and quotes a name as a JSON string if it contains a comma or a similar
 * character.
 */
function firstAlternative(names: string): string | undefined {
  const [, quoted, plain] = /^[^:]+:(?:("(?:[^"\\]|\\.)*")|([^,]*))/.exec(names) ?? []
  return quoted === undefined ? plain : (JSON.parse(quoted) as string)
}

/**
 * Builds an error that explains why a dial failed.
 * @param transport The name of the transport, such as `TCP`, with which the message begins.
 */
export function dialError(transport: string, url: string, error: Error): TransportConnectionError {
  const { code } = error as { readonly code?: unknown }
  const problem = firstLine(error)
  let why = problem
  if (speaksNoTls(error)) why = 'the other side does not use TLS: use ws:// or tcp://'
  else if (typeof code === 'string' && CERTIFICATE_CODES.test(code)) {
    const message = `Certificate of the other side refused: ${problem} (${code})`
    return Object.assign(new CertificateError(message, { cause: error }), { tlsCode: code })
  } else if (MEANINGS.has(code)) why = `${problem} (${MEANINGS.get(code)})`
  const message = `${transport} connection failed: ${url}: ${why}`
  return new TransportConnectionError(message, { cause: error })
}

/**
 * Explains what the operating system's error codes mean to a user who is trying to reach a node.
 */
const MEANINGS: ReadonlyMap<unknown, string> = new Map([
  ['ECONNREFUSED', 'nothing listens there'],
  ['ENOTFOUND', 'the host name is not known'],
  ['EAI_AGAIN', 'the name server does not answer'],
])

/**
 * Returns whether the remote side answered a TLS handshake with something else, as a listener
 * without TLS does.
 */
function speaksNoTls({ message }: Error): boolean {
  return /wrong[ _]version[ _]number|packet length too long|http request/i.test(message)
}

/**
 * Matches the Node.js error codes for OpenSSL verification failures and for TLS alerts about our
 * own certificate.
 */
const CERTIFICATE_CODES = /CERT|SIGNATURE|ISSUER|ERR_TLS|ERR_SSL|EPROTO/

export interface CertificateReloader {
  /** Checks the files now. Resolves with true if the certificates were reloaded. */
  reload(): Promise<boolean>
  stop(): void
}

/**
 * Watches a listener's certificate files, applies new certificates, and warns before the current
 * one expires. It polls, because renewal tools replace the files behind symbolic links.
 */
export function watchCertificates(
  context: TransportContext,
  options: TlsOptions,
  apply: (options: SecureContextOptions) => void,
  pollMs: number = CERTIFICATE_POLL_MS,
): CertificateReloader {
  const files = [options.certFile, options.keyFile, options.caFile].filter(
    (file) => file !== undefined,
  )
  /**
   * The fingerprint of the files in use. It stays unchanged if new files fail to load, so every
   * check tries those files again. A certificate that was rejected as not yet valid is therefore
   * loaded once it becomes valid.
   */
  let used: string | undefined
  let complaint: string | undefined
  const expiry = new CertificateExpiry(context, String(options.certFile))
  /**
   * Checks run one after another, so that an explicit reload never gets the result of a check that
   * began before the files changed.
   */
  let tail: Promise<unknown> = Promise.resolve()

  async function look(force: boolean): Promise<boolean> {
    const state = await fingerprint(files)
    if (used === undefined) {
      used = state
      // On the first check, these are the files that the listener has just read. Errors are ignored
      // here and reported when the files are next loaded.
      const { cert } = await readTlsFiles(options).catch((): TlsMaterial => ({}))
      if (cert !== undefined) expiry.follow(cert)
    }
    if (state === used && !force) return false
    try {
      const material = await loadTlsMaterial(options, { isValidNow: true })
      apply(contextOptions(material))
      if (material.cert !== undefined) expiry.follow(material.cert)
      used = state
      complaint = undefined
      context.log.info(`Certificate ${options.certFile} reloaded`)
      return true
    } catch (error) {
      const problem = firstLine(error)
      if (force || problem !== complaint)
        context.log.error(`Certificate not reloaded, the old one stays in use: ${problem}`)
      complaint = problem
      return false
    }
  }

  function check(force: boolean): Promise<boolean> {
    const turn = tail.then(() => look(force)).finally(() => expiry.check())
    tail = turn
    return turn
  }

  void withoutSpans(() => check(false))
  const cancel: Cancel = context.env.timers.every(pollMs, () => check(false))
  return { reload: () => check(true), stop: cancel }
}

export async function fingerprint(files: readonly string[]): Promise<string> {
  const states = await Promise.all(
    files.map((file) =>
      stat(file).then(
        (info) => `${info.ino}:${info.mtimeMs}:${info.size}`,
        () => 'missing',
      ),
    ),
  )
  return states.join(' ')
}
