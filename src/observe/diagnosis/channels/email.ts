/**
 * The email alert channel, which sends plain-text mail over SMTP.
 *
 * nodemailer is loaded when the first mail is sent, so a node that sends none does not pay for it.
 * Each mail uses a new connection, because alerts are so infrequent that the server would close an
 * idle connection between them.
 */
import { randomUUID } from 'node:crypto'
import { Socket } from 'node:net'
import { type Background, outsideScopes, withoutSpans } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  type ChannelConfig,
  type DeliveryOutcome,
  refused,
} from '../../../core/telemetry/index.ts'

/** The mail submission port (RFC 6409). */
const PORT = 587
/**
 * The default timeout. With nodemailer's default, an abandoned connection would linger for ten
 * minutes.
 */
const TIMEOUT_SECONDS = 30
const BACKGROUND_SETUP_MS = 5_000

interface Progress {
  /**
   * The message id stays the same across attempts, so that a mail server can recognise a duplicate.
   */
  readonly messageId: string
  /** The recipients that have not received the mail yet and can be retried. */
  waiting: readonly string[]
  /** The recipients that were rejected permanently, each with the reason. */
  readonly refused: string[]
}

/**
 * The delivery progress of notifications that are being retried, so that no recipient gets the same
 * mail twice.
 */
const progress = new WeakMap<AlertNotification, Progress>()

export const emailBackend: AlertBackend = {
  async send(notification, config, signal, background) {
    const missing = missingIn(config)
    if (missing !== undefined) return refused(`${missing} is required`)
    const { createTransport } = await import('nodemailer')
    const known = progress.get(notification) ?? {
      messageId: `<${randomUUID()}@mpreg>`,
      waiting: recipientsOf(config),
      refused: [],
    }
    const { subject, body } = notification
    const mail = {
      from: String(config.sender),
      to: [...known.waiting],
      subject,
      text: body,
      messageId: known.messageId,
    }
    const transport = createTransport({
      ...transportOptions(config),
      ...ownSocketFor(config, background),
    })
    // An alert is no request of the work that has set it off.
    const outcome = await outsideScopes(() =>
      withoutSpans(() => transport.sendMail({ ...mail, signal })),
    ).then((sent) => settled(known, sent), failure)
    transport.close()
    if (outcome.retriable) progress.set(notification, known)
    else progress.delete(notification)
    return outcome
  },
}

/**
 * Updates the progress after a send and returns the outcome. Delivery succeeds only if all
 * recipients were accepted. Only the recipients that the server deferred are retried.
 */
function settled(known: Progress, { rejectedErrors = [], response }: Sent): DeliveryOutcome {
  const isLater = ({ responseCode = 0 }: Rejection): boolean =>
    responseCode >= 400 && responseCode < 500
  known.waiting = rejectedErrors.filter(isLater).map(({ recipient }) => String(recipient))
  for (const rejection of rejectedErrors)
    if (!isLater(rejection)) known.refused.push(`${rejection.recipient}: ${rejection.response}`)
  const later = rejectedErrors
    .filter(isLater)
    .map((rejection) => `${rejection.recipient}: ${rejection.response}`)
  const missed = [...known.refused, ...later]
  if (missed.length === 0)
    return { success: true, code: replyCode(response), message: response, retriable: false }
  const code = rejectedErrors.at(-1)?.responseCode ?? null
  return {
    success: false,
    code,
    message: `not taken for ${missed.join('; ')}`,
    retriable: later.length > 0,
  }
}

interface Sent {
  readonly response: string
  readonly rejectedErrors?: readonly Rejection[] | undefined
}

interface Rejection {
  readonly recipient?: string | undefined
  readonly response?: string | undefined
  readonly responseCode?: number | undefined
}

function missingIn(config: ChannelConfig): string | undefined {
  if (typeof config.smtp_server !== 'string' || config.smtp_server === '') return 'smtp_server'
  if (typeof config.sender !== 'string' || config.sender === '') return 'sender'
  return recipientsOf(config).length === 0 ? 'recipients' : undefined
}

function recipientsOf({ recipients, recipient }: ChannelConfig): readonly string[] {
  return [recipients, recipient]
    .flat()
    .filter((address): address is string => typeof address === 'string' && address !== '')
}

/**
 * nodemailer's own socket would keep the process alive, and so do its timers until the greeting.
 * They are therefore short, unless the user has chosen a timeout.
 */
function ownSocketFor(config: ChannelConfig, background: Background | undefined) {
  if (background === undefined) return {}
  const socket = new Socket()
  background.addSocket(socket)
  if (typeof config.timeout === 'number') return { socket }
  return { socket, connectionTimeout: BACKGROUND_SETUP_MS, greetingTimeout: BACKGROUND_SETUP_MS }
}

/** The port for implicit TLS, which is encrypted from the start (RFC 8314, 3.3). */
const IMPLICIT_TLS_PORT = 465

/**
 * Builds the nodemailer options. `use_ssl` selects implicit TLS, and is the default on port 465.
 * Otherwise `use_tls`, which is on by default, requires STARTTLS, and no mail is sent if the server
 * does not support it. If both are off, mail is sent unencrypted.
 */
function transportOptions(config: ChannelConfig) {
  const { smtp_server, smtp_port, username, password, use_tls, use_ssl, timeout } = config
  const secure = use_ssl === undefined ? smtp_port === IMPLICIT_TLS_PORT : use_ssl === true
  const startTls = !secure && use_tls !== false
  const timeoutMs = (typeof timeout === 'number' ? timeout : TIMEOUT_SECONDS) * 1000
  return {
    host: String(smtp_server),
    port: typeof smtp_port === 'number' ? smtp_port : PORT,
    secure,
    requireTLS: startTls,
    ignoreTLS: !secure && !startTls,
    connectionTimeout: timeoutMs,
    greetingTimeout: timeoutMs,
    socketTimeout: timeoutMs,
    disableFileAccess: true,
    disableUrlAccess: true,
    ...(typeof username === 'string' && { auth: { user: username, pass: String(password ?? '') } }),
  }
}

/**
 * Converts a send error to an outcome. Network errors, which have no server reply, are retriable.
 * So are 4xx replies, which mean "try again later" in SMTP (RFC 5321, 4.2.1).
 */
function failure(error: unknown): DeliveryOutcome {
  const { message, code, responseCode } = error as Error & { code?: string; responseCode?: number }
  const isNetwork = responseCode === undefined && NETWORK_CODES.has(code ?? '')
  const retriable =
    isNetwork || (responseCode !== undefined && responseCode >= 400 && responseCode < 500)
  return {
    success: false,
    code: responseCode ?? null,
    message: message || code || 'the mail could not be sent',
    retriable,
  }
}

/** The error codes that nodemailer uses for connection failures. */
const NETWORK_CODES: ReadonlySet<string> = new Set([
  'ECONNECTION',
  'ETIMEDOUT',
  'ESOCKET',
  'EDNS',
  'ECONNREFUSED',
  'ECONNRESET',
])

function replyCode(response: string): number | null {
  const code = Number.parseInt(response, 10)
  return Number.isNaN(code) ? null : code
}
