/** A mail server that stores the mails that it receives. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { SMTPServer, type SMTPServerOptions } from 'smtp-server'

export interface Mail {
  readonly from: string
  readonly to: readonly string[]
  readonly source: string
  readonly user: string | undefined
  readonly isEncrypted: boolean
}

export interface SmtpSink extends AsyncDisposable {
  readonly port: number
  readonly mails: readonly Mail[]
}

export async function smtpSink(
  options: SMTPServerOptions = {},
  { host = '127.0.0.1', port = 0 } = {},
): Promise<SmtpSink> {
  const mails: Mail[] = []
  const server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    onData(stream, session, done) {
      void text(stream).then((source) => {
        const { mailFrom, rcptTo } = session.envelope
        const from = mailFrom === false ? '' : mailFrom.address
        mails.push({
          from,
          to: rcptTo.map(({ address }) => address),
          source,
          user: session.user as string | undefined,
          isEncrypted: session.secure,
        })
        done()
      }, done)
    },
    ...options,
  })
  // Ignore errors, because some tests make clients abort the connection.
  server.on('error', () => {})
  server.listen(port, host)
  await once(server.server, 'listening')
  return {
    port: (server.server.address() as AddressInfo).port,
    mails,
    async [Symbol.asyncDispose]() {
      await new Promise<void>((closed) => server.close(() => closed()))
    },
  }
}
