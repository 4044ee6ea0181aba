/**
 * The local token lets the user who started a node read its log and follow its scopes. The user
 * proves who they are by reading a file, as with the cookie authentication of Tor's control port.
 *
 * The file is written on request and removed a minute later. A start therefore touches no disk, and
 * a node that is killed rarely leaves a file behind. The token is valid until the node stops.
 */
import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { type Cancel, type Env, hostForUrl, isLoopbackHost } from '../../../core/base/index.ts'
import { isLoopbackName } from '../access.ts'
import { RequestRefusal } from '../errors.ts'
import { bearerOf, secretOf } from '../secret.ts'
import type { Actor, Credentials } from './actor.ts'

export const LOCAL_TOKEN_HOLDER: Actor = {
  name: 'the user who started the node',
  role: 'operator',
  permissions: ['read'],
  csrfToken: null,
  key: '',
  isValid: () => true,
}

interface LocalTokenOptions {
  readonly env: Pick<Env, 'timers'>
  /** The address that the service listens on. */
  readonly host: string
  port(): number
  readonly localAccess?: boolean
}

type Origin = Pick<Credentials, 'address' | 'host' | 'isProxied' | 'origin'>

const FILE_LIFE_MS = 60_000

export class LocalToken {
  readonly #options: LocalTokenOptions
  readonly #directories: () => readonly string[]
  #token: string | null = null
  #file: string | undefined
  #cancelRemoval: Cancel | undefined

  constructor(options: LocalTokenOptions, directories: () => readonly string[] = usualDirectories) {
    this.#options = options
    this.#directories = directories
  }

  admits(request: Origin & Pick<Credentials, 'authorization'>): boolean {
    return isOverLoopback(request) && secretOf(this.#token).matches(bearerOf(request.authorization))
  }

  /**
   * Returns the path of a file that has the token.
   * @throws {RequestRefusal} If the request is not local, or no file can be written.
   */
  offer(request: Origin): string {
    if (this.#options.localAccess === false)
      throw new RequestRefusal(403, 'there is no local token, because local access is off')
    if (!isOverLoopback(request))
      throw new RequestRefusal(403, 'the local token works only over loopback, without a proxy')
    this.#file ??= this.#write()
    this.#cancelRemoval?.()
    this.#cancelRemoval = this.#options.env.timers.after(FILE_LIFE_MS, () => this.removeFile())
    return this.#file
  }

  removeFile(): void {
    this.#cancelRemoval?.()
    if (this.#file !== undefined) tryRemove(this.#file)
    this.#file = undefined
  }

  #write(): string {
    const { host, port } = this.#options
    this.#token ??= randomBytes(32).toString('hex')
    // The reader sends the token only to this address, so that no other service can obtain it by
    // naming this file as its own.
    const isLiteral = isLoopbackHost(host) && host !== 'localhost'
    const address = `${isLiteral ? hostForUrl(host) : '127.0.0.1'}:${port()}`
    const content = JSON.stringify({ address, log_token: this.#token })
    const failures: string[] = []
    for (const directory of this.#directories()) {
      const file = resolve(directory, `mpreg-log-token-${randomBytes(16).toString('hex')}`)
      try {
        writeFileSync(file, content, { flag: 'wx', mode: 0o600 })
        return file
      } catch (error) {
        // A full disk leaves an empty file.
        tryRemove(file)
        failures.push(`${directory} (${(error as NodeJS.ErrnoException).code})`)
      }
    }
    throw new RequestRefusal(
      409,
      `the node cannot write its local token to ${failures.join(' or ')}: use an operator's token`,
    )
  }
}

/** `/dev/shm` is writable in most read-only containers, and is not hidden by `PrivateTmp`. */
function usualDirectories(): readonly string[] {
  return process.platform === 'linux' ? ['/dev/shm', tmpdir()] : [tmpdir()]
}

/** A request with an origin comes from a web page, which has no use for the file. */
function isOverLoopback({ address, host, isProxied, origin }: Origin): boolean {
  const isDirect = !isProxied && origin === undefined
  return isDirect && isLoopbackHost(address.replace(/^::ffff:/, '')) && isLoopbackName(host)
}

function tryRemove(file: string): void {
  try {
    rmSync(file)
  } catch {
    // A file that stays is still private, and is worthless once the node has stopped.
  }
}
