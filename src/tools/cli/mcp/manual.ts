/** The manual that is installed with the package, divided into sections that can be searched. */
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { readTextFileSync } from '../../../core/files/index.ts'

export interface Section {
  /** The path of the page within the package, such as `docs/build/queues.md`. */
  readonly page: string
  /** The title of the page, followed by the heading of the section. */
  readonly heading: string
  readonly text: string
}

interface Indexed {
  readonly section: Section
  readonly counts: ReadonlyMap<string, number>
  readonly length: number
}

/** A longer section is divided at the next line that is not inside a code sample. */
const SECTION_CHARACTERS = 3_000
/** The usual parameters of Okapi BM25. */
const K1 = 1.2
const B = 0.75
const HEADING_WEIGHT = 4
/** A guide shows the recommended way, so it ranks above other pages that match as well. */
const PAGE_WEIGHTS: readonly (readonly [RegExp, number])[] = [
  [/^docs\/(?:architecture|README|reference\/api\/)/, 0.5],
  [/^docs\/reference\//, 0.85],
]
const STOP_WORDS = /\b(?:an?|and|can|do|does|for|how|i|in|is|my|of|the|to|what|why|with)\b/gi

export class Manual {
  readonly #indexed: readonly Indexed[]

  constructor() {
    const root = fileURLToPath(new URL('../../../../', import.meta.url))
    const pages = readdirSync(path.join(root, 'docs'), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .map((name) => `docs/${name.replaceAll(path.sep, '/')}`)
    this.#indexed = [...pages.sort(), 'SECURITY.md']
      .flatMap((page) => sectionsOf(page, readTextFileSync(path.join(root, page))))
      .map(indexed)
  }

  /** Returns the sections of a page in their order, or none if there is no such page. */
  page(name: string): Section[] {
    return this.#indexed.map(({ section }) => section).filter(({ page }) => page === name)
  }

  /** Returns the sections that contain a word of the query, the best match first. */
  search(query: string): Section[] {
    const all = this.#indexed
    const meanLength = all.reduce((sum, { length }) => sum + length, 0) / all.length
    const scores = new Map<Section, number>()
    for (const word of new Set(wordsOf(query.replace(STOP_WORDS, '')))) {
      const matches = all.filter(({ counts }) => counts.has(word))
      const rarity = Math.log(1 + (all.length - matches.length + 0.5) / (matches.length + 0.5))
      for (const { counts, length, section } of matches) {
        const count = counts.get(word) ?? 0
        const share = count / (count + K1 * (1 - B + (B * length) / meanLength))
        const weight = PAGE_WEIGHTS.find(([pages]) => pages.test(section.page))?.[1] ?? 1
        scores.set(section, (scores.get(section) ?? 0) + rarity * share * weight)
      }
    }
    return [...scores].sort(([, a], [, b]) => b - a).map(([section]) => section)
  }
}

function sectionsOf(page: string, markdown: string): Section[] {
  const sections: Section[] = []
  let title: string | undefined
  let heading = page
  let text = ''
  let fence: string | undefined
  const close = () => {
    if (text.trim() !== '') sections.push({ page, heading, text: text.trim() })
    text = ''
  }
  for (const line of markdown.split(/\r?\n/)) {
    const name = fence === undefined ? /^#+ (.+)/.exec(line)?.[1] : undefined
    if (name !== undefined || (fence === undefined && text.length > SECTION_CHARACTERS)) close()
    if (name === undefined) text += `${line}\n`
    else heading = title === undefined ? name : `${title}: ${name}`
    title ??= name
    if (fence === undefined) fence = /^\s*(`{3,})/.exec(line)?.[1]
    else if (line.trim() === fence) fence = undefined
  }
  close()
  return sections
}

function indexed(section: Section): Indexed {
  const counts = new Map<string, number>()
  const words = wordsOf(section.text)
  for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1)
  for (const word of wordsOf(section.heading))
    counts.set(word, (counts.get(word) ?? 0) + HEADING_WEIGHT)
  return { section, counts, length: words.length }
}

/**
 * Returns the stems of the words. A name counts as a whole and by its parts, so that
 * `maxOpenPerKey`, `max_open_per_key` and "open per key" find each other.
 */
function wordsOf(text: string): string[] {
  return (text.match(/\w+/g) ?? []).flatMap((name) => {
    const parts = name.split(/_|(?<=[a-z])(?=[A-Z])/).filter((part) => part !== '')
    return (parts.length > 1 ? [parts.join(''), ...parts] : parts).map((word) =>
      word.toLowerCase().replace(/(?<=...)(?:ies|ied|ing|ed|es|s|e|y)$/, ''),
    )
  })
}
