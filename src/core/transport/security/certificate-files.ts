/**
 * Reads certificate and key files, either PEM in any supported text encoding or DER. Unusable
 * content causes an error that names the file. If it were skipped, the problem would show only when
 * a connection fails, or when one succeeds that should not.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { FileError, readTextFile } from '../../files/index.ts'
import { CertificateError, firstLine } from '../errors.ts'
import type { TlsOptions } from '../transport.ts'

/** The contents of the TLS files, in PEM format. */
export interface TlsMaterial {
  readonly cert?: string
  readonly key?: string
  readonly ca?: readonly string[]
}

export interface ReadOptions {
  /**
   * If true, certificates that are not currently valid are rejected. Otherwise dialers would reject
   * them later, on every connection.
   */
  readonly isValidNow?: boolean
}

/**
 * Reads and checks the TLS files. Rejects with a CertificateError that names the file and what is
 * wrong with it.
 */
export async function readTlsFiles(
  { caFile, certFile, keyFile = certFile }: TlsOptions,
  options: ReadOptions = {},
): Promise<TlsMaterial> {
  // The files are read one after another, so that the same one is reported each time if several are
  // invalid.
  const chain = certFile === undefined ? undefined : await readCertificates(certFile, 'certificate')
  const key = keyFile === undefined ? undefined : await readKey(keyFile)
  const authorities = caFile === undefined ? undefined : await readCertificates(caFile, 'CA')
  if (chain !== undefined && key !== undefined)
    checkPair(chain, certFile as string, key, keyFile as string)
  if (options.isValidNow === true) {
    const [own] = chain ?? []
    if (own !== undefined) checkDates(own, certFile as string)
    // A CA bundle may contain some expired certificates, but a bundle in which all have expired is
    // a mistake.
    const [authority] = authorities ?? []
    if (authority !== undefined && authorities?.every(hasEnded) === true)
      checkDates(authority, caFile as string)
  }
  return {
    ...(chain && { cert: chain.map(String).join('') }),
    ...(key && { key: key.export({ type: 'pkcs8', format: 'pem' }) as string }),
    ...(authorities && { ca: authorities.map(String) }),
  }
}

async function readCertificates(file: string, what: string): Promise<X509Certificate[]> {
  const content = await readContent(file, what)
  const blocks = typeof content === 'string' ? (content.match(CERTIFICATE) ?? []) : [content]
  if (blocks.length === 0) {
    throw new CertificateError(
      `The ${what} file ${file} has no certificate in it: expected PEM (-----BEGIN CERTIFICATE-----) or DER`,
    )
  }
  return blocks.map((block, index) => {
    try {
      return new X509Certificate(block)
    } catch (cause) {
      const which = blocks.length === 1 ? '' : ` (certificate ${index + 1} of ${blocks.length})`
      throw new CertificateError(
        `The ${what} file ${file} cannot be read${which}: it is damaged, or neither PEM nor DER`,
        { cause },
      )
    }
  })
}

const CERTIFICATE = /-----BEGIN (?:X509 )?CERTIFICATE-----[^-]*-----END (?:X509 )?CERTIFICATE-----/g

async function readKey(file: string): Promise<KeyObject> {
  const content = await readContent(file, 'key')
  let failure: unknown
  for (const type of typeof content === 'string'
    ? [undefined]
    : (['pkcs8', 'sec1', 'pkcs1'] as const)) {
    try {
      return createPrivateKey(
        type === undefined ? content : { key: content as Buffer, format: 'der', type },
      )
    } catch (error) {
      failure = error
    }
  }
  const isEncrypted =
    typeof content === 'string' && /BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(content)
  const why = isEncrypted
    ? 'is encrypted: save it without a passphrase (openssl pkey -in FILE -out FILE)'
    : 'has no private key that can be read'
  throw new CertificateError(`The key file ${file} ${why}`, { cause: failure })
}

/** The text of a file, or its bytes if it is DER. */
async function readContent(file: string, what: string): Promise<string | Buffer> {
  try {
    return await readTextFile(file, { isReadAgain: true })
  } catch (error) {
    if (error instanceof FileError && error.code === 'file_encoding') {
      const bytes = await readFile(file)
      if (bytes[0] === DER_SEQUENCE) return bytes
    }
    const reason = error instanceof FileError ? error.reason : firstLine(error)
    throw new CertificateError(`Cannot read the ${what} file ${file}: it ${reason}`, {
      cause: error,
    })
  }
}

/** The first byte of every certificate and key in DER (X.690 §8.9). */
const DER_SEQUENCE = 0x30

function checkPair(
  chain: readonly X509Certificate[],
  certFile: string,
  key: KeyObject,
  keyFile: string,
): void {
  const place = chain.findIndex((certificate) => certificate.checkPrivateKey(key))
  if (place === 0) return
  throw new CertificateError(
    place < 0
      ? `The key in ${keyFile} does not belong to the certificate in ${certFile}`
      : `The certificates in ${certFile} are in the wrong order: number ${place + 1}, which belongs to the key, must be the first`,
  )
}

function checkDates(certificate: X509Certificate, file: string): void {
  if (hasEnded(certificate))
    throw new CertificateError(
      `The certificate in ${file} has expired: it was valid to ${certificate.validTo}`,
    )
  if (Date.parse(certificate.validFrom) > Date.now()) {
    throw new CertificateError(
      `The certificate in ${file} is not valid yet, but from ${certificate.validFrom} (is the clock right?)`,
    )
  }
}

function hasEnded({ validTo }: X509Certificate): boolean {
  return Date.parse(validTo) < Date.now()
}
