/**
 * Holds on to the bytes of a small JSON answer until its request has ended, so that a sample of
 * such answers can be parsed for their shapes.
 */
import { brotliDecompressSync, unzipSync, zstdDecompressSync } from 'node:zlib'

/** A larger answer has no shape, because parsing it a second time would cost too much. */
const BYTES_MAX = 32 * 1024
const DECODED_BYTES_MAX = 4 * BYTES_MAX
const JSON_TYPE = /^application\/(?:[\w.-]+\+)?json\s*(?:;|$)/i

type Decode = (bytes: Buffer, options: { maxOutputLength: number }) => Buffer

const DECODERS = new Map<string, Decode>([
  ['gzip', unzipSync],
  ['deflate', unzipSync],
  ['br', brotliDecompressSync],
  ['zstd', zstdDecompressSync],
])

export class JsonBody {
  readonly #encoding: string
  /** It is undefined once the body has grown too large. */
  #chunks: Uint8Array[] | undefined = []
  #bytes = 0

  constructor(encoding = '') {
    this.#encoding = encoding
  }

  /** The body of any other status describes an error, and the caller does not use it as data. */
  static isExpected(status: number, contentType: string): boolean {
    return status < 300 && JSON_TYPE.test(contentType)
  }

  get isKept(): boolean {
    return this.#chunks !== undefined && this.#bytes > 0
  }

  add(chunk: Uint8Array): void {
    this.#bytes += chunk.length
    if (this.#bytes > BYTES_MAX) this.#chunks = undefined
    else this.#chunks?.push(chunk)
  }

  /** @throws {Error} If the body is not what its headers say. */
  parsed(): unknown {
    const bytes = Buffer.concat(this.#chunks ?? [])
    const decode = DECODERS.get(this.#encoding.toLowerCase())
    return JSON.parse(String(decode?.(bytes, { maxOutputLength: DECODED_BYTES_MAX }) ?? bytes))
  }
}
