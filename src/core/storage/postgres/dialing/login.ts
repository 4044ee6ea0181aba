/**
 * Logs in over an open socket. It enforces `require_auth` and `channel_binding`, which the driver
 * does not know.
 */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Client, ClientConfig } from 'pg'
import { markOwnConnection, untraced } from '../../../base/index.ts'
import { ConnectError } from '../postgres-error.ts'
import { DRIVER_TIMEOUTS, type Parameters } from './parameters.ts'
import { passwordFor } from './password.ts'
import type { Address } from './socket.ts'

export interface Login {
  /** The driver's class. It is loaded before the socket is opened, so no event is missed. */
  readonly Client: typeof Client
  readonly driver: ClientConfig
  readonly parameters: Parameters
  readonly address: Address
}

const METHODS = ['password', 'md5', 'scram-sha-256', 'gss', 'sspi', 'oauth', 'none'] as const
type Method = (typeof METHODS)[number]

export async function logIn(socket: Socket, login: Login): Promise<Client> {
  const { address, parameters } = login
  const passedOn = ['options', 'application_name', ...DRIVER_TIMEOUTS]
  const client = new login.Client({
    ...login.driver,
    ...Object.fromEntries(passedOn.map((name) => [name, parameters.get(name)])),
    host: address.host,
    port: address.port,
    user: parameters.user,
    database: parameters.dbname,
    password: () => passwordFor(parameters, address),
    stream: () => asUnconnected(socket),
    ssl: false,
    sslnegotiation: 'postgres',
    // Binding fails behind a proxy that ends TLS, so it is used only if it is asked for.
    enableChannelBinding:
      socket instanceof TLSSocket && (parameters.get('channel_binding') ?? 'disable') !== 'disable',
  })
  markOwnConnection(client)
  hideFromTracers(client)
  client.on('error', () => {})
  const guard = guardAuthentication(client, socket, parameters)
  const connected = untraced(() => client.connect())
  const restore = catchParserErrors(socket)
  await connected
  restore()
  // The server's last messages may have arrived together with the one that was refused.
  if (guard.refusal !== undefined) throw guard.refusal
  return client
}

/**
 * An instrumentation wraps the prototype, perhaps only later, so the method is looked up each time.
 */
function hideFromTracers(client: Client): void {
  client.query = (...args: unknown[]) =>
    untraced(() => Object.getPrototypeOf(client).query.apply(client, args))
}

/** The driver insists on connecting its socket itself. */
function asUnconnected(socket: Socket): Socket {
  return Object.assign(socket, {
    connect() {
      process.nextTick(() => socket.emit('connect'))
      return socket
    },
  })
}

/**
 * The driver throws in its `data` listener if a server asks for a method such as GSSAPI, which
 * would end the process.
 * @returns A function that puts the driver's own listener back.
 */
function catchParserErrors(socket: Socket): () => void {
  const [parse] = socket.listeners('data') as [(data: Buffer) => void]
  const guarded = (data: Buffer): void => {
    try {
      parse(data)
    } catch (cause) {
      const text = `asks for a kind of login that MPREG does not support, such as GSSAPI (${(cause as Error).message}): let pg_hba.conf admit this user with a password or a certificate`
      socket.destroy(new ConnectError(text, { cause }))
    }
  }
  socket.on('data', guarded).off('data', parse)
  return () => socket.on('data', parse).off('data', guarded)
}

/** These listeners run before the driver's, so a refused method never gets the password. */
function guardAuthentication(
  { connection }: Client,
  socket: Socket,
  parameters: Parameters,
): { readonly refusal?: ConnectError } {
  const allowed = allowedMethods(parameters)
  const mustBind = parameters.get('channel_binding') === 'require'
  const guard: { refusal?: ConnectError } = {}
  let completed: Method = 'none'
  function check(method: Method, isBound: boolean): void {
    const broken = allowed.includes(method)
      ? mustBind && !isBound && 'channel_binding'
      : 'require_auth'
    if (!broken) return
    const how = method === 'none' ? 'without proving that it knows the password' : `with ${method}`
    const needed =
      broken === 'require_auth' ? 'an allowed method' : 'scram-sha-256 over its own TLS'
    guard.refusal ??= new ConnectError(
      `logs this node in ${how}, which does not satisfy ${parameters.describe(broken)}: make the server use ${needed}, or remove that parameter`,
    )
    socket.destroy(guard.refusal)
  }
  const onPassword = (method: Method) => () => {
    check(method, false)
    completed = method
  }
  connection.on('authenticationCleartextPassword', onPassword('password'))
  connection.on('authenticationMD5Password', onPassword('md5'))
  connection.on('authenticationSASL', ({ mechanisms = [] }) =>
    check('scram-sha-256', mechanisms.includes('SCRAM-SHA-256-PLUS')),
  )
  // The driver fails the login if the server's proof in this message is wrong.
  connection.on('authenticationSASLFinal', () => {
    completed = 'scram-sha-256'
  })
  connection.once('readyForQuery', () => check(completed, completed === 'scram-sha-256'))
  return guard
}

function allowedMethods(parameters: Parameters): readonly Method[] {
  const listed = parameters.get('require_auth')?.split(',')
  if (listed === undefined) return METHODS
  const prefix = listed[0]?.startsWith('!') ? '!' : ''
  const named = METHODS.filter((method) => listed.includes(prefix + method))
  if (named.length !== listed.length)
    throw new ConnectError(
      `cannot be used with ${parameters.describe('require_auth')}: list some of ${METHODS.join(', ')}, either all with a ! before them or all without`,
    )
  return prefix === '' ? named : METHODS.filter((method) => !named.includes(method))
}
