/**
 * TLS for listeners and dialers: turns files into options for `node:tls`.
 *
 * A secure scheme is never unencrypted: a listener without certificate refuses to start, and
 * `verify: false` disables the check of the other side, not encryption. Certificates of a running
 * listener are replaced when their files change; a broken replacement is logged and the old one
 * stays in use.
 */

import { stat } from 'node:fs/promises'
import { isIP } from 'node:net'
// Imported as a whole: with a named import that an older Node.js lacks, loading would fail before a
// message could name the required version.
import * as tls from 'node:tls'
import {
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls'
import type { Cancel } from '../../base/index.ts'
import type { TransportContext } from '../context.ts'
import { CertificateError, firstLine, TransportConnectionError } from '../errors.ts'
import type { TlsOptions } from '../transport.ts'
import { CertificateExpiry } from './certificate-expiry.ts'
import { type ReadOptions, readTlsFiles, type TlsMaterial } from './certificate-files.ts'

export const TLS_VERSION_MIN = 'TLSv1.2'

/**
 * How often the files of a listener are checked, ms. Renewal tools replace them days before the old
 * ones expire.
 */
export const CERTIFICATE_POLL_MS = 10_000

/**
 * Reads and tests the files.
 * @throws CertificateError naming the file or the mismatch.
 */
async function loadTlsMaterial(
  options: TlsOptions,
  readOptions?: ReadOptions,
): Promise<TlsMaterial> {
  const material = await readTlsFiles(options, readOptions)
  contextOf(contextOptions(material), options)
  return material
}

/** @throws CertificateError for files that OpenSSL refuses, such as a key that is too short */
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
 * For the start of a node: also rejects certificates that are not valid now.
 * @throws CertificateError
 */
export async function proveTlsFiles(options: TlsOptions): Promise<void> {
  // Most nodes have no files, and OpenSSL needs 4 ms for its first context.
  if (Object.values(options).every((file) => file === undefined)) return
  await loadTlsMaterial(options, { isValidNow: true })
}

/** The types require a mutable list. */
function contextOptions({ ca, ...own }: TlsMaterial): SecureContextOptions {
  return { ...own, ...(ca && { ca: [...ca] }) }
}

export type ServerTlsOptions = SecureContextOptions & {
  readonly requestCert: boolean
  readonly rejectUnauthorized: boolean
}

/**
 * Options of a secure listener.
 * @throws CertificateError without certificate.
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
 * Options of a secure dialer. SNI is the URL's host; an address literal is not a name and sends
 * none.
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
 * Reading the hundreds of authorities of the system takes 25 ms, so a context is reused while the
 * files are unchanged.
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
  // Without the system's authorities here, the configured ones would replace them.
  const trusted = ca && { ca: [...tls.getCACertificates('default'), ...ca] }
  const context = contextOf({ ...own, ...trusted, minVersion: TLS_VERSION_MIN }, options)
  clientContexts.set(options, { material: text, context })
  return context
}

/**
 * The name in the verified client certificate: its common name, else the first of its alternative
 * names, else its number; undefined without one.
 */
export function clientCertificateName(socket: TLSSocket): string | undefined {
  if (!socket.authorized) return undefined
  const { serialNumber, subject, subjectaltname: others } = socket.getPeerCertificate()
  const name = subject?.CN
  const common = Array.isArray(name) ? name[0] : name
  return common || firstAlternative(others ?? '') || `serial ${serialNumber}`
}

/**
 * Node.js writes them as `DNS:a.example, URI:spiffe://b`, in JSON's quotes where a name has a comma
 * or the like.
 */
function firstAlternative(names: string): string | undefined {
  const [, quoted, plain] = /^[^:]+:(?:("(?:[^"\\]|\\.)*")|([^,]*))/.exec(names) ?? []
  return quoted === undefined ? plain : (JSON.parse(quoted) as string)
}

/**
 * Why a dial failed.
 * @param transport as it begins the message: `TCP`
 */
export function dialError(transport: string, url: string, error: Error): TransportConnectionError {
  const { code } = error as { readonly code?: unknown }
  const problem = firstLine(error)
  let why = problem
  if (speaksNoTls(error)) why = 'the other side does not use TLS: use ws:// or tcp://'
  else if (typeof code === 'string' && CERTIFICATE_CODES.test(code)) {
    const message = `Certificate of the other side refused: ${problem} (${code})`
    return new CertificateError(message, { cause: error })
  } else if (MEANINGS.has(code)) why = `${problem} (${MEANINGS.get(code)})`
  const message = `${transport} connection failed: ${url}: ${why}`
  return new TransportConnectionError(message, { cause: error })
}

/** What codes of the operating system mean for somebody who wants to reach a node. */
const MEANINGS: ReadonlyMap<unknown, string> = new Map([
  ['ECONNREFUSED', 'nothing listens there'],
  ['ENOTFOUND', 'the host name is not known'],
  ['EAI_AGAIN', 'the name server does not answer'],
])

/** The other side answered a TLS handshake with something else, as a listener without TLS does. */
function speaksNoTls({ message }: Error): boolean {
  return /wrong version number|packet length too long|http request/i.test(message)
}

/** OpenSSL's verification results as Node spells them, and TLS alerts about our own certificate. */
const CERTIFICATE_CODES = /CERT|SIGNATURE|ISSUER|ERR_TLS|ERR_SSL|EPROTO/

export interface CertificateReloader {
  /** Checks the files now. True when new certificates are in use. */
  reload(): Promise<boolean>
  stop(): void
}

/**
 * Watches the files of a listener, applies new certificates, and warns before the one in use
 * expires. It polls, because renewal tools replace files behind links.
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
   * Of the files in use. Others are tried with each check: a certificate that is not valid yet soon
   * is.
   */
  let used: string | undefined
  let complaint: string | undefined
  const expiry = new CertificateExpiry(context, String(options.certFile))
  /**
   * Checks run one after another: a requested one must not get the result of one that began before
   * the files changed.
   */
  let tail: Promise<unknown> = Promise.resolve()

  async function look(force: boolean): Promise<boolean> {
    const state = await fingerprint(files)
    if (used === undefined) {
      used = state
      // Those that the listener has just read. Whatever is wrong with them by now shows when they
      // are loaded again.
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

  void check(false)
  const cancel: Cancel = context.env.timers.every(pollMs, () => void check(false))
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
