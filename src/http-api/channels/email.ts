/**
 * Mail, in plain text, over SMTP.
 *
 * nodemailer is loaded with the first mail: a node that sends none does not pay for it. Each mail
 * has a connection of its own; at the rate of alerts a kept one would be closed by the server in
 * between.
 */
import { randomUUID } from 'node:crypto'
import {
  type AlertBackend,
  type AlertNotification,
  type ChannelConfig,
  type DeliveryOutcome,
  refused,
} from '../../telemetry/index.ts'

/** Submission (RFC 6409). */
const PORT = 587
/** A connection that is given up must not linger for nodemailer's ten minutes. */
const TIMEOUT_SECONDS = 30

interface Progress {
  /** The same for each attempt, so that a mail server recognises a repeated mail. */
  readonly messageId: string
  /** Who has not got it and may yet. */
  waiting: readonly string[]
  /** Who never will, and why. */
  readonly refused: string[]
}

/**
 * How far notifications have come that are tried more than once: who has got a mail gets no second
 * one.
 */
const progress = new WeakMap<AlertNotification, Progress>()

export const emailBackend: AlertBackend = {
  async send(notification, config, signal) {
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
    const transport = createTransport(transportOptions(config))
    const outcome = await transport
      .sendMail({ ...mail, signal })
      .then((sent) => settled(known, sent), failure)
    transport.close()
    if (outcome.retriable) progress.set(notification, known)
    else progress.delete(notification)
    return outcome
  },
}

/** Success is when all recipients have got it. Only those the server deferred are tried again. */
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

/** Encrypted from the start (RFC 8314, 3.3). */
const IMPLICIT_TLS_PORT = 465

/**
 * `use_ssl`: encrypted from the start, as port 465 is unless the channel says otherwise. `use_tls`:
 * STARTTLS, and no mail when the server can not. Neither: in the clear.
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
 * Without a reply of the server it is the network's fault; 4xx is SMTP's "try again later" (RFC
 * 5321, 4.2.1).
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

/** What nodemailer calls failures of the connection. */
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
