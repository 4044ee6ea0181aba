/** The token of an encrypted job's delivery names the job's encryption key. */
const SEPARATOR = '~'

export function tokenWithKey<T extends string | undefined>(token: T, keyId: string | undefined): T {
  return token === undefined || keyId === undefined ? token : (`${token}${SEPARATOR}${keyId}` as T)
}

export function keyIdInToken(token: string): string | undefined {
  return token.includes(SEPARATOR) ? token.split(SEPARATOR)[1] : undefined
}

/** Returns the token as the engine knows it. */
export function storedToken(token: string | undefined): string | undefined {
  return token?.split(SEPARATOR)[0]
}
