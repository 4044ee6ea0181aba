/** Finds where a function was written, through the source map of its script if there is one. */

import { existsSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import type { Runtime } from 'node:inspector'
import { findSourceMap, SourceMap, type SourceMapping } from 'node:module'
import path from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ANONYMOUS, enclosingName } from './enclosing-name.ts'

export interface SourcePlace {
  readonly name: string
  readonly place: string
  readonly isApplication: boolean
}

/** Parsing a map blocks the event loop, so one profile reads at most this much. */
const READ_BYTES_MAX = 24 * 2 ** 20
const TEXT_MAX = 200
const MAP_COMMENT = '//# sourceMappingURL='

export class SourcePlaces {
  readonly #maps = new Map<string, { readonly map: SourceMap; readonly base: string }>()
  readonly #lines = new Map<string, readonly string[]>()
  readonly #ownFolder = ownFolder()
  #bytesLeft = READ_BYTES_MAX

  /** Reads the map of a script. Without a readable map, its places are those of the script. */
  async load(script: string): Promise<void> {
    const url = asUrl(script)
    if (!this.#isApplication(url)) return
    try {
      const known = findSourceMap(url)
      if (known !== undefined) return void this.#maps.set(script, { map: known, base: url })
      const code = await this.#read(new URL(url))
      this.#lines.set(script, code.split('\n'))
      const at = code.lastIndexOf(MAP_COMMENT)
      if (at < 0) return
      const target = new URL(code.slice(at + MAP_COMMENT.length).split(/\s/, 1)[0] as string, url)
      const isInline = target.protocol === 'data:'
      const payload = JSON.parse(
        isInline
          ? Buffer.from(target.href.slice(target.href.indexOf(',') + 1), 'base64').toString()
          : await this.#read(target),
      )
      const root = `${payload.sourceRoot || '.'}/`.replace(/\/\/$/, '/')
      const base = new URL(root, isInline ? url : target).href
      this.#maps.set(script, { map: new SourceMap(payload), base })
    } catch {
      // The script or its map is missing, damaged, too large, or not a local file.
    }
  }

  /** @param line A line within the function, counted from 0 like V8's. */
  of(frame: Runtime.CallFrame, line = frame.lineNumber): SourcePlace {
    const { columnNumber, functionName, lineNumber } = frame
    const { base, map } = this.#maps.get(frame.url) ?? {}
    const start: Partial<SourceMapping> & { name?: string } =
      map?.findEntry(lineNumber, columnNumber) ?? {}
    // V8 gives no column for a line within a function, so that line's last mapping stands for it.
    const within: Partial<SourceMapping> =
      line === lineNumber ? start : (map?.findEntry(line, Number.MAX_SAFE_INTEGER) ?? {})
    const source = within.originalSource && URL.parse(within.originalSource, base)?.href
    const url = source || asUrl(frame.url)
    // A function starts at its parameters, so a minified name is mapped just before them.
    const isRenamed =
      functionName !== '' && start.generatedColumn === columnNumber - functionName.length
    const name =
      (isRenamed && start.name) ||
      functionName ||
      enclosingName(this.#lines.get(frame.url) ?? [], lineNumber, columnNumber)
    return {
      name: (name ?? ANONYMOUS).slice(0, TEXT_MAX),
      place: url && `${shortened(url)}:${(within.originalLine ?? line) + 1}`.slice(-TEXT_MAX),
      isApplication: this.#isApplication(url),
    }
  }

  #isApplication(url: string): boolean {
    return (
      url.includes('://') &&
      !/^wasm:|\/node_modules\//.test(url) &&
      !(this.#ownFolder !== undefined && url.startsWith(this.#ownFolder))
    )
  }

  async #read(file: URL): Promise<string> {
    const found = await stat(file)
    if (!found.isFile() || found.size > this.#bytesLeft) return ''
    this.#bytesLeft -= found.size
    return (await readFile(file)).toString()
  }
}

/**
 * Returns the folder of MPREG's code, which a checkout or a linked package has outside
 * `node_modules`. If MPREG is bundled into the application, only a source map tells the two apart.
 */
function ownFolder(): string | undefined {
  try {
    // Without the variable, bundlers would take the folder for an asset.
    const own = import.meta.url
    const folder = new URL('../../../', own)
    return existsSync(new URL('../bin/mpreg', folder)) ? folder.href : undefined
  } catch {
    // A CommonJS bundle has no URL.
    return undefined
  }
}

function asUrl(script: string): string {
  return path.isAbsolute(script) ? pathToFileURL(script).href : script
}

/** Makes a file relative to the working directory if it is inside it. */
function shortened(url: string): string {
  try {
    const file = fileURLToPath(url)
    const relative = path.relative('', file)
    return relative.startsWith('..') ? file : relative
  } catch {
    return url
  }
}
