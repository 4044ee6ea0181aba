/**
 * Serves the dashboard's static files under `/ui/…`. They contain no data about the node, so they
 * need no authentication. The dashboard fetches its data separately.
 */
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { proxyPrefix } from '../../../core/transport/index.ts'
import { RequestRefusal } from '../errors.ts'
import { takes } from './answers.ts'

/** Resolves with the built dashboard, or with undefined if there is none. */
export type PageFolder = () => Promise<Place | undefined>

/**
 * A checkout has the dashboard in a directory. The package has it in its code, with each file in
 * Base64, so that it survives an application's bundler.
 */
type Place = string | ReadonlyMap<string, string>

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
 * The policy allows only the node's own scripts and styles, so that a name supplied by another node
 * cannot inject either.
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
/** The directory of files that have a content hash in their name, and therefore never change. */
const HASHED = 'assets/'
const INDEX = 'index.html'
const compress = promisify(gzip)

/** Returns the path that precedes `/ui` and `/mgmt` in the URLs of the browser that is asking. */
export function browserPrefix({ headers }: FastifyRequest, mountPath = ''): string {
  return proxyPrefix(headers, mountPath) + mountPath
}

/**
 * Registers the routes that serve the dashboard.
 * @param mountPath The path that precedes `/ui` and `/mgmt` on the web server.
 */
export function servePage(app: FastifyInstance, folder: PageFolder, mountPath = ''): void {
  /** Only hashed files are cached. All others are read on every request. */
  const known = new Map<string, Promise<PageFile | undefined>>()

  async function find(
    name: string,
    prefix: string,
  ): Promise<{ readonly name: string; readonly file: PageFile } | undefined> {
    const place = await folder()
    if (place === undefined)
      throw new RequestRefusal(503, 'this node has no dashboard: its package was built without one')
    const isHashed = name.startsWith(HASHED)
    if (isHashed) {
      const reading = known.get(name) ?? read(place, name)
      const file = await reading
      if (file === undefined) return undefined
      known.set(name, reading)
      return { name, file }
    }
    const file = name === '' || name === INDEX ? undefined : await read(place, name)
    if (file !== undefined) return { name, file }
    // Every dashboard view has its own URL, so any other path serves index.html.
    const index = await read(place, INDEX, prefix)
    return index && { name: INDEX, file: index }
  }

  async function serve(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const asked = (request.params as Record<string, string>)['*'] ?? ''
    const found = await find(FILE_NAME.test(asked) ? asked : '', browserPrefix(request, mountPath))
    if (found === undefined)
      throw new RequestRefusal(
        404,
        `the dashboard has no file ${asked}: reload the page, it may have been updated`,
      )
    const { file, name } = found
    reply.headers({
      ...HEADERS,
      ETag: file.tag,
      Vary: name === INDEX ? 'Accept-Encoding, X-Forwarded-Prefix' : 'Accept-Encoding',
      'Cache-Control': name.startsWith(HASHED) ? 'public, max-age=31536000, immutable' : 'no-cache',
    })
    if (request.headers['if-none-match'] === file.tag) return reply.code(304).send()
    reply.type(TYPES[path.extname(name)] ?? 'application/octet-stream')
    return takes(request, 'gzip')
      ? reply.header('Content-Encoding', 'gzip').send(file.compressed)
      : reply.send(file.plain)
  }

  app.get('/ui', (request, reply) => reply.redirect(`${browserPrefix(request, mountPath)}/ui/`))
  app.get('/ui/*', serve)
}

/** Matches only paths inside the dashboard directory, and no hidden files. */
const FILE_NAME = /^(?:[\w-][\w.-]*\/)*[\w-][\w.-]*$/

/**
 * Matches the start of a `/ui/` or `/mgmt/` URL in index.html. Scripts and styles need no
 * rewriting, because they refer to other files by relative paths.
 */
const ADDRESS = /="(?=\/(?:ui|mgmt)\/)/g

/**
 * Reads and compresses a file. Resolves with undefined if it does not exist.
 * @param prefix Inserted before each URL that {@link ADDRESS} matches.
 */
async function read(place: Place, name: string, prefix = ''): Promise<PageFile | undefined> {
  let plain = await bytesOf(place, name)
  if (plain === undefined) return undefined
  if (prefix !== '') plain = Buffer.from(plain.toString().replace(ADDRESS, `="${prefix}`))
  return {
    plain,
    compressed: await compress(plain),
    tag: `"${createHash('sha1').update(plain).digest('base64url')}"`,
  }
}

async function bytesOf(place: Place, name: string): Promise<Buffer | undefined> {
  if (typeof place !== 'string') {
    const text = place.get(name)
    return text === undefined ? undefined : Buffer.from(text, 'base64')
  }
  try {
    return await readFile(path.join(place, name))
  } catch (error) {
    if (['ENOENT', 'EISDIR', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return undefined
    throw error
  }
}
