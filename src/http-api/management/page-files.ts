/**
 * `/ui/…`: the dashboard's files. They hold nothing of the node, so anybody may have them; what
 * they show, they ask for themselves.
 */
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { RequestRefusal } from '../errors.ts'
import { takes } from './answers.ts'

/** The folder with the built page; undefined: there is none. */
export type PageFolder = () => Promise<string | undefined>

interface PageFile {
  readonly plain: Buffer
  readonly compressed: Buffer
  readonly tag: string
}

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.webmanifest': 'application/manifest+json',
}
/**
 * Scripts and styles of the node's own files only, so that no name that another node made up can
 * become one.
 */
const CONTENT_POLICY = [
  "default-src 'none'",
  ...[
    'script-src',
    'worker-src',
    'style-src',
    'img-src',
    'connect-src',
    'manifest-src',
    'form-action',
  ].map((what) => `${what} 'self'`),
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ')
const HEADERS = {
  'Content-Security-Policy': CONTENT_POLICY,
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
}
/** Files with the hash of their content in their name: they never change. */
const HASHED = 'assets/'
const INDEX = 'index.html'
const compress = promisify(gzip)

/** @param prefix precedes `/ui` and `/mgmt` in the addresses of a browser */
export function servePage(app: FastifyInstance, folder: PageFolder, prefix = ''): void {
  /** Of the hashed ones: others are read anew each time. */
  const known = new Map<string, Promise<PageFile | undefined>>()

  async function find(
    name: string,
  ): Promise<{ readonly name: string; readonly file: PageFile } | undefined> {
    const place = await folder()
    if (place === undefined)
      throw new RequestRefusal(503, 'this node has no dashboard: its package was built without one')
    const isHashed = name.startsWith(HASHED)
    if (isHashed) {
      const at = path.join(place, name)
      const reading = known.get(at) ?? read(at)
      const file = await reading
      if (file === undefined) return undefined
      known.set(at, reading)
      return { name, file }
    }
    const file = name === '' || name === INDEX ? undefined : await read(path.join(place, name))
    if (file !== undefined) return { name, file }
    // Each view of the page is an address of its own.
    const index = await read(path.join(place, INDEX), prefix)
    return index && { name: INDEX, file: index }
  }

  async function serve(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const asked = (request.params as Record<string, string>)['*'] ?? ''
    const found = await find(FILE_NAME.test(asked) ? asked : '')
    if (found === undefined)
      throw new RequestRefusal(
        404,
        `the dashboard has no file ${asked}: reload the page, it may have been updated`,
      )
    const { file, name } = found
    reply.headers({
      ...HEADERS,
      ETag: file.tag,
      Vary: 'Accept-Encoding',
      'Cache-Control': name.startsWith(HASHED) ? 'public, max-age=31536000, immutable' : 'no-cache',
    })
    if (request.headers['if-none-match'] === file.tag) return reply.code(304).send()
    reply.type(TYPES[path.extname(name)] ?? 'application/octet-stream')
    return takes(request, 'gzip')
      ? reply.header('Content-Encoding', 'gzip').send(file.compressed)
      : reply.send(file.plain)
  }

  app.get('/ui', (_request, reply) => reply.redirect(`${prefix}/ui/`))
  app.get('/ui/*', serve)
}

/** Below the folder, and none of the hidden ones. */
const FILE_NAME = /^(?:[\w-][\w.-]*\/)*[\w-][\w.-]*$/

/**
 * The start of an address in index.html. Scripts and styles find the other files from their own
 * place.
 */
const ADDRESS = /="(?=\/(?:ui|mgmt)\/)/g

/** @param prefix is put before each {@link ADDRESS} */
async function read(file: string, prefix = ''): Promise<PageFile | undefined> {
  let plain: Buffer
  try {
    plain = await readFile(file)
  } catch (error) {
    if (['ENOENT', 'EISDIR', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return undefined
    throw error
  }
  if (prefix !== '') plain = Buffer.from(plain.toString().replace(ADDRESS, `="${prefix}`))
  return {
    plain,
    compressed: await compress(plain),
    tag: `"${createHash('sha1').update(plain).digest('base64url')}"`,
  }
}
