/**
 * Recognizes asymmetric keys in forms other than PEM. The text of a public key is known to many, so
 * it must never serve as an HMAC secret (RFC 8725, sections 2.1 and 3.1).
 */
import { createPublicKey, X509Certificate } from 'node:crypto'

const TEXT_FORMS: readonly (readonly [form: string, pattern: RegExp])[] = [
  ['a JWK', /\bkty\\?["']?\s*[:=]/],
  ['an SSH key', /(?:ssh-(?:ed25519|ed448|rsa|dss)|ecdsa-sha2-nistp\d+)\b/],
  ['a public key', /BEGIN [A-Z\d ]{0,60}(?:KEY|CERTIFICATE)|Public-Key:|<RSAKeyValue>|^did:key:/],
  ['a signify key', /^untrusted comment:/],
]

/** Names the form of key that a text has, such as "a JWK". Returns undefined for a plain secret. */
export function keyFormOf(text: string): string | undefined {
  const plain = textFormOf(text)
  if (plain !== undefined) return plain
  const body = text.replace(/^\s*#.*$/gm, '').replace(/^0x|[\s:"']/g, '')
  for (const encoding of ['base64', 'hex'] as const) {
    const bytes = Buffer.from(body, encoding)
    const form = isDer(bytes) ? 'a DER key' : textFormOf(bytes.toString('latin1'))
    if (form !== undefined) return `${form} in ${encoding}`
  }
  return undefined
}

function textFormOf(text: string): string | undefined {
  return TEXT_FORMS.find(([, pattern]) => pattern.test(text))?.[0]
}

function isDer(key: Buffer): boolean {
  const parsers = [
    () => createPublicKey({ key, format: 'der', type: 'spki' }),
    () => createPublicKey({ key, format: 'der', type: 'pkcs1' }),
    () => new X509Certificate(key),
  ]
  return parsers.some((parse) => {
    try {
      parse()
      return true
    } catch {
      return false
    }
  })
}
