/**
 * Signed tokens are JSON Web Tokens (RFC 7519). Each names a person or application, a role and an
 * expiry time, so a node can verify it without contacting any other node.
 *
 * A key is a file that contains either a secret for HMAC-SHA256, which both signs and verifies, or
 * an Ed25519 key in PEM format, whose public half can only verify. The JWT library is loaded with
 * the first key, so nodes without keys do not pay for it.
 */
import { createHash, createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto'
import type { JWTPayload } from 'jose'
import { FileError, readTextFile } from '../../core/files/index.ts'
import { AccessSettingsError } from '../../core/transport/index.ts'
import { MANAGEMENT_ROLES, type ManagementRole } from '../../core/wire/index.ts'
import { keyFormOf } from './key-forms.ts'

export interface SignedToken {
  readonly id: string
  /** The name of the person or application that holds the token. */
  readonly name: string
  readonly role: ManagementRole
  /** When the token was issued, in Unix seconds. */
  readonly issuedAt: number
  readonly expiresAt: number
}

/** The refusal of a token that one of these keys signed. */
export interface TokenRefusal {
  /** One sentence that gives the reason and says what to do. */
  readonly refusal: string
}

interface Key {
  readonly algorithm: 'HS256' | 'EdDSA'
  readonly check: KeyObject | Uint8Array
  /** Undefined if the key can only verify. */
  readonly sign: KeyObject | Uint8Array | undefined
}

type Jose = Pick<typeof import('jose'), 'errors' | 'jwtVerify' | 'SignJWT'>

/** The tolerated difference between node clocks. */
export const CLOCK_SKEW_SECONDS = 60
/** The maximum lifetime of a token, which is also how long a revocation must be remembered. */
export const TOKEN_DAYS_MAX = 366
const DAY_SECONDS = 86_400
const SECRET_CHARACTERS_MIN = 32
/** A token id is a ULID, or a UUID if the token was signed without a node. */
const ID = /^(?:[0-9A-HJKMNP-TV-Z]{26}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/
const NAME = /^[\p{L}\p{N}][\p{L}\p{N}._@+-]{0,99}$/u

/** A token with any other form of id could not be revoked, so it is not accepted. */
export function isTokenId(text: string): boolean {
  return ID.test(text)
}

export class TokenKeys {
  readonly #jose: Jose
  /** New tokens are signed with the first key that can sign. */
  readonly #keys: readonly Key[]
  readonly #audience: string | null

  /**
   * Rejects with an AccessSettingsError for a file that has no usable key.
   * @param audience the `aud` claim that tokens get and must have; null: they must have none
   */
  static async load(files: readonly string[], audience: string | null = null): Promise<TokenKeys> {
    const keys = await Promise.all(files.map(readKey))
    return new TokenKeys(await import('jose'), keys, audience)
  }

  private constructor(jose: Jose, keys: readonly Key[], audience: string | null) {
    this.#audience = audience
    this.#jose = jose
    this.#keys = keys
  }

  /** Identifies each key. The two halves of a pair have the same digest. */
  get digests(): readonly string[] {
    return this.#keys.map(({ check }) =>
      createHash('sha256')
        .update('export' in check ? check.export({ type: 'spki', format: 'der' }) : check)
        .digest('hex'),
    )
  }

  /**
   * @throws {AccessSettingsError} If there is no signing key, or if the name or lifetime is
   *   invalid.
   */
  async sign({ expiresAt, id, issuedAt, name, role }: SignedToken): Promise<string> {
    if (this.#keys.length === 0)
      throw new AccessSettingsError(
        'this node has no key to sign a token with: set token_key_files. mpreg token key prints a key',
      )
    const key = this.#keys.find(({ sign }) => sign !== undefined)
    if (key?.sign === undefined)
      throw new AccessSettingsError(
        'no key here can sign a token: the files have only public keys. Create it where the private key is',
      )
    if (!NAME.test(name))
      throw new AccessSettingsError(
        `${JSON.stringify(name)} cannot be the name in a token: use letters, digits and . _ @ + -`,
      )
    const days = (expiresAt - issuedAt) / DAY_SECONDS
    if (!(days > 0 && days <= TOKEN_DAYS_MAX))
      throw new AccessSettingsError(`a token lasts up to ${TOKEN_DAYS_MAX} days, not ${days}`)
    return new this.#jose.SignJWT({ role, ...(this.#audience !== null && { aud: this.#audience }) })
      .setProtectedHeader({ alg: key.algorithm, typ: 'JWT' })
      .setSubject(name)
      .setJti(id)
      .setIssuedAt(issuedAt)
      .setExpirationTime(expiresAt)
      .sign(key.sign)
  }

  /**
   * Verifies a token. Returns undefined if none of these keys signed it.
   * @param now The current time in Unix seconds.
   */
  async read(text: string, now: number): Promise<SignedToken | TokenRefusal | undefined> {
    for (const key of this.#keys) {
      const found = await this.#readWith(key, text, now)
      if (found !== undefined) return found
    }
    return undefined
  }

  async #readWith(
    { algorithm, check }: Key,
    text: string,
    now: number,
  ): Promise<SignedToken | TokenRefusal | undefined> {
    const { errors, jwtVerify } = this.#jose
    try {
      const { payload } = await jwtVerify(text, check, {
        // RFC 9864 renames EdDSA with this curve to Ed25519.
        algorithms: algorithm === 'EdDSA' ? [algorithm, 'Ed25519'] : [algorithm],
        clockTolerance: CLOCK_SKEW_SECONDS,
        currentDate: new Date(now * 1000),
        maxTokenAge: TOKEN_DAYS_MAX * DAY_SECONDS,
        requiredClaims: ['sub', 'jti', 'iat', 'exp'],
      })
      return audienceRefusal(payload, this.#audience) ?? signedToken(payload)
    } catch (error) {
      if (error instanceof errors.JWTExpired) return expired(error.payload)
      if (error instanceof errors.JWTClaimValidationFailed)
        return { refusal: `this token is not accepted: ${messageOf(error)}` }
      if (error instanceof errors.JOSEError) return undefined
      throw error
    }
  }
}

/** RFC 7519, section 4.1.3, and RFC 8725, section 3.9. */
function audienceRefusal({ aud }: JWTPayload, own: string | null): TokenRefusal | undefined {
  if (own === null ? aud === undefined : [aud].flat().includes(own)) return undefined
  const why =
    own === null
      ? 'it names an audience, and this node has no token_audience'
      : `its audience is not ${JSON.stringify(own)}, the token_audience of this node`
  return { refusal: `this token is not accepted: ${why}` }
}

function signedToken(payload: JWTPayload): SignedToken | TokenRefusal {
  const { exp = 0, iat: issuedAt = 0, jti: id = '', role, sub: name = '' } = payload
  const known = MANAGEMENT_ROLES.find((one) => one === role)
  if (known === undefined)
    return {
      refusal: `this token is not accepted: its role is none of ${MANAGEMENT_ROLES.join(', ')}`,
    }
  if (!NAME.test(name) || !isTokenId(id))
    return {
      refusal: 'this token is not accepted: it has no name, or no id that is a ULID or a UUID',
    }
  // Cap the expiry, because another tool may have signed the token for longer than its revocation
  // would be remembered.
  const expiresAt = Math.min(exp, issuedAt + TOKEN_DAYS_MAX * DAY_SECONDS)
  return { id, name, role: known, issuedAt, expiresAt }
}

function expired({ exp, sub }: JWTPayload): TokenRefusal {
  const at = exp === undefined ? '' : ` on ${new Date(exp * 1000).toISOString().slice(0, 10)}`
  return { refusal: `the token of ${sub ?? 'nobody'} expired${at}: create another one` }
}

async function readKey(file: string): Promise<Key> {
  const unusable = (why: string, cause?: unknown) =>
    new AccessSettingsError(`The token key ${file} cannot be used: ${why}`, { cause })
  let text: string
  try {
    text = (await readTextFile(file)).trim()
  } catch (cause) {
    throw unusable(cause instanceof FileError ? `it ${cause.reason}` : messageOf(cause), cause)
  }
  // Text may precede the boundary (RFC 7468, section 2).
  const pemAt = text.indexOf('-----BEGIN')
  if (pemAt < 0) {
    const form = keyFormOf(text)
    if (form !== undefined)
      throw unusable(`it holds ${form}, which must not serve as a secret. Convert it to PEM`)
    if (text.length < SECRET_CHARACTERS_MIN)
      throw unusable(
        `a secret has at least ${SECRET_CHARACTERS_MIN} characters. mpreg token key prints one`,
      )
    const secret = new TextEncoder().encode(text)
    return { algorithm: 'HS256', check: secret, sign: secret }
  }
  try {
    const pem = text.slice(pemAt)
    const sign = pem.includes('PRIVATE KEY-----') ? createPrivateKey(pem) : undefined
    const check = createPublicKey(pem)
    if (check.asymmetricKeyType === 'ed25519') return { algorithm: 'EdDSA', check, sign }
  } catch (cause) {
    throw unusable(messageOf(cause), cause)
  }
  throw unusable('it is not an Ed25519 key')
}

function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown)
}
