/**
 * Finds the line on which a value appears in a settings file.
 *
 * The parsers return values without positions, so the text is scanned a second time when there is
 * something to report. The parser has already accepted the text, so any syntax that this scanner
 * does not understand only makes a line number less exact.
 */
import { scanArray, scanObject } from '../wire/index.ts'
import type { Locator, Path } from './report.ts'

/** The maximum nesting depth to scan. Deeper values get the line of their enclosing value. */
const DEPTH_MAX = 64

type Lines = Map<string, number>

/** Creates a line locator for JSON text that has already been parsed successfully. */
export function locateInJson(text: string): Locator {
  return locator(text, (found) => {
    function visit(path: Path, start: number): void {
      found(path, start)
      if (path.length >= DEPTH_MAX) return
      if (text[start] === '{') scanObject(text, start, (key, at) => visit([...path, key], at))
      else if (text[start] === '[') {
        let index = 0
        scanArray(text, start, (at) => visit([...path, index++], at))
      }
    }
    visit([], text.search(/\S/))
  })
}

/** Creates a line locator for TOML text that has already been parsed successfully. */
export function locateInToml(text: string): Locator {
  return locator(text, (found) => new TomlScan(text, found).run())
}

/** Scans TOML text and reports each table, key and value with its start offset. */
class TomlScan {
  readonly #text: string
  readonly #found: (path: Path, offset: number) => void
  /** The number of tables seen so far in each array of tables. */
  readonly #tables = new Map<string, number>()
  #at = 0
  /** The path of the table that the most recent header opened. */
  #table: Path = []

  constructor(text: string, found: (path: Path, offset: number) => void) {
    this.#text = text
    this.#found = found
  }

  run(): void {
    for (this.#skip(BETWEEN); this.#at < this.#text.length; this.#skip(BETWEEN)) {
      const before = this.#at
      if (this.#text[before] === '[') this.#readHeader()
      else this.#readPair(this.#table)
      if (this.#at === before) this.#at++
    }
  }

  #skip(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const skipped = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += skipped.length
    return skipped
  }

  #readNames(): string[] {
    const names: string[] = []
    do {
      this.#skip(BLANKS)
      names.push(unquoted(this.#skip(KEY_PART)))
      this.#skip(BLANKS)
    } while (this.#skip(DOT) !== '')
    return names
  }

  #readHeader(): void {
    const start = this.#at
    const brackets = this.#skip(/\[+/y).length
    const names = this.#readNames()
    this.#skip(/\]*/y)
    if (brackets === 1) this.#table = this.#resolve(names)
    else {
      const array = [...this.#resolve(names.slice(0, -1)), names.at(-1) ?? '']
      const key = JSON.stringify(array)
      const count = this.#tables.get(key) ?? 0
      this.#tables.set(key, count + 1)
      this.#found(array, start)
      this.#table = [...array, count]
    }
    this.#found(this.#table, start)
  }

  /**
   * Returns the path of the table that a header names. An array of tables resolves to its last
   * table.
   */
  #resolve(names: readonly string[]): Path {
    const path: (string | number)[] = []
    for (const name of names) {
      path.push(name)
      const count = this.#tables.get(JSON.stringify(path))
      if (count !== undefined) path.push(count - 1)
    }
    return path
  }

  #readPair(within: Path): void {
    const start = this.#at
    const path = [...within]
    for (const name of this.#readNames()) {
      path.push(name)
      this.#found(path, start)
    }
    this.#skip(/=?[ \t]*/y)
    this.#readValue(path)
  }

  #readValue(path: Path): void {
    this.#found(path, this.#at)
    const first = this.#text[this.#at]
    let index = 0
    if (first === '[') this.#readEach(']', () => this.#readValue([...path, index++]))
    else if (first === '{') this.#readEach('}', () => this.#readPair(path))
    else if (this.#skip(STRING) === '') this.#skip(/[^,\]}\n#]*/y)
  }

  #readEach(end: string, readElement: () => void): void {
    this.#at++
    for (;;) {
      this.#skip(BETWEEN)
      if (this.#at >= this.#text.length || this.#text[this.#at] === end) break
      const before = this.#at
      readElement()
      if (this.#at === before) this.#at++
    }
    this.#at++
  }
}

const BLANKS = /[ \t]*/y
/** Matches whitespace, commas, line ends and comments. */
const BETWEEN = /(?:[\s,]|#[^\n]*)*/y
const DOT = /\./y
const KEY_PART = /"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[A-Za-z0-9_-]+/y
const STRING = /"""(?:[^\\]|\\[\s\S])*?"{3,5}|'''[\s\S]*?'{3,5}|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'/y

/** Removes the quotes from one part of a dotted key, if it has any. */
function unquoted(written: string): string {
  if (written.startsWith("'")) return written.slice(1, -1)
  if (!written.startsWith('"')) return written
  try {
    return JSON.parse(written) as string
  } catch {
    return written.slice(1, -1)
  }
}

/**
 * Creates a locator that scans the text on first use.
 * @param scan Calls its argument with the path and start offset of each value. If a path occurs
 *   twice, the last occurrence wins.
 */
function locator(
  text: string,
  scan: (found: (path: Path, offset: number) => void) => void,
): Locator {
  let lines: Lines | undefined
  return (path) => {
    lines ??= linesOf(text, scan)
    for (let length = path.length; length > 0; length--) {
      const line = lines.get(JSON.stringify(path.slice(0, length)))
      if (line !== undefined) return line
    }
    return undefined
  }
}

function linesOf(text: string, scan: (found: (path: Path, offset: number) => void) => void): Lines {
  const lines: Lines = new Map()
  let counted = 0
  let line = 1
  scan((path, offset) => {
    // Counting forward is enough, because offsets only increase, except for names repeated within
    // one line.
    for (; counted < offset; counted++) if (text[counted] === '\n') line++
    lines.set(JSON.stringify(path), line)
  })
  return lines
}
