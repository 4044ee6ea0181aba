/** Finds and wraps the comments of one source file that are wider than the formatted code. */
import { type Comment, parseSync } from 'oxc-parser'

/** Must match `formatter.lineWidth` in biome.json. */
const WIDTH = 100
/** Matches directives for tools, which must each stay on a single line. */
const DIRECTIVE = /biome-ignore|@ts-expect-error|<reference /
const TAG = /\s+(?=@(?:param|returns|throws|internal|deprecated|default|example|see|template)\b)/g
/** Matches the start of a line that begins a new paragraph: a JSDoc tag or a list item. */
const PARAGRAPH_START = /^(?:@|[-*] |\d+\. )/
/**
 * Matches one unbreakable unit of text. A line is never broken inside `{@link name}`, or before a
 * word that would then look like the start of a paragraph.
 */
const WORD = /(?:\{@link [^}]*\}|\S)+(?: +(?:@\S+|[-*]|\d+\.)(?= ))*/g

/** Returns the numbers of the lines on which a comment exceeds the maximum width. */
export function wideCommentLines(file: string, text: string): number[] {
  const lines = text.split('\n')
  if (lines.every((line) => line.length <= WIDTH)) return []
  const wide = new Set<number>()
  for (const { start, end } of parseSync(file, text).comments) {
    const first = text.slice(0, start).split('\n').length
    const count = text.slice(start, end).split('\n').length
    for (let number = first; number < first + count; number++) {
      const line = lines[number - 1] ?? ''
      if (line.length > WIDTH && !DIRECTIVE.test(line) && !isOneWord(line)) wide.add(number)
    }
  }
  return [...wide]
}

/**
 * Wraps each paragraph that is too wide, and gives each JSDoc tag its own line. Code samples,
 * tables and comments that share their line with code stay as they are.
 */
export function wrapComments(file: string, text: string): string {
  let result = text
  for (const { start, end } of commentBlocks(file, text).reverse()) {
    const indent = indentBefore(text, start)
    if (indent === undefined || !/^[ \t]*(?:\n|$)/.test(text.slice(end, end + 80))) continue
    result = result.slice(0, start) + wrapBlock(text.slice(start, end), indent) + result.slice(end)
  }
  return result
}

/** Returns the comments of a file. Line comments on consecutive lines count as one. */
function commentBlocks(file: string, text: string): Comment[] {
  const blocks: Comment[] = []
  for (const comment of parseSync(file, text).comments) {
    const last = blocks.at(-1)
    const continues =
      last?.type === 'Line' &&
      comment.type === 'Line' &&
      indentBefore(text, last.start) !== undefined &&
      /^\n[ \t]*$/.test(text.slice(last.end, comment.start))
    if (continues) blocks[blocks.length - 1] = { ...last, end: comment.end }
    else blocks.push(comment)
  }
  return blocks
}

/**
 * Returns the indentation before the offset, or undefined if code precedes the offset on its line.
 */
function indentBefore(text: string, offset: number): string | undefined {
  const before = text.slice(text.lastIndexOf('\n', offset) + 1, offset)
  return before.trim() === '' ? before : undefined
}

function wrapBlock(block: string, indent: string): string {
  const width = WIDTH - indent.length - 3
  if (block.startsWith('//')) {
    const lines = block.split('\n').map((line) => line.replace(/^\s*\/\/ ?/, ''))
    const wrapped = wrapLines(lines, width)
    if (wrapped.join('\n') === lines.join('\n')) return block
    return wrapped.map((line) => `// ${line}`.trimEnd()).join(`\n${indent}`)
  }
  const opening = block.startsWith('/**') ? '/**' : '/*'
  const lines = block
    .slice(opening.length, -2)
    .trim()
    .split('\n')
    .map((line) => line.replace(/^\s*\*(?: |$)/, ''))
  const wrapped = wrapLines(lines, width)
  const fits = block.includes('\n') || indent.length + block.length <= WIDTH
  if (fits && wrapped.join('\n') === lines.join('\n')) return block
  return [opening, ...wrapped.map((line) => ` * ${line}`.trimEnd()), ' */'].join(`\n${indent}`)
}

function wrapLines(lines: readonly string[], width: number): string[] {
  const result: string[] = []
  let paragraph: string[] = []
  let isFenced = false
  let isExample = false
  const endParagraph = (): void => {
    const fits = paragraph.every((line) => line.length <= width)
    result.push(...(fits ? paragraph : fill(paragraph.join(' '), width)))
    paragraph = []
  }
  for (const line of lines) {
    const isFence = line.startsWith('```')
    if (isFence) isFenced = !isFenced
    if (line.startsWith('@')) isExample = line.startsWith('@example')
    const continuesItem = /^ {2,3}\S/.test(line) && PARAGRAPH_START.test(paragraph[0] ?? '')
    const isVerbatim = /^(?:$|\s|\|)/.test(line) && !continuesItem
    if (isFence || isFenced || isExample || isVerbatim || DIRECTIVE.test(line)) {
      endParagraph()
      result.push(line)
      continue
    }
    for (const part of line.replace(TAG, (space, at) => (at > 0 ? '\n' : space)).split('\n')) {
      if (PARAGRAPH_START.test(part)) endParagraph()
      paragraph.push(part)
    }
  }
  endParagraph()
  return result
}

function fill(paragraph: string, width: number): string[] {
  const hanging = PARAGRAPH_START.test(paragraph) ? '  ' : ''
  const lines: string[] = []
  for (const word of paragraph.match(WORD) ?? []) {
    const last = lines.at(-1)
    if (last === undefined) lines.push(word)
    else if (last.length + 1 + word.length <= width) lines[lines.length - 1] = `${last} ${word}`
    else lines.push(hanging + word)
  }
  return lines
}

/**
 * Returns whether a comment line is a single word, such as a URL or a path, which cannot be
 * wrapped.
 */
function isOneWord(line: string): boolean {
  return /^\s*(?:\/\/|\*)\s+\S+$/.test(line)
}
