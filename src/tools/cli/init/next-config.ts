/**
 * Reads the options of next.config that change the files of `mpreg init`. The file is not run: it
 * may need secrets or packages that are missing, and its values may differ between environments.
 */

export interface NextOptions {
  readonly basePath: string
  readonly pageExtensions: readonly string[]
  readonly isStaticExport: boolean
  /** The options that the file computes. They have their default values here. */
  readonly computed: readonly ComputedOption[]
}

export type ComputedOption = 'basePath' | 'pageExtensions'

/** Matches a comment, a string, a word or one other character. An open one ends with the text. */
const TOKEN =
  /\/\/.*|\/\*(?:[^*]|\*(?!\/))*(?:\*\/)?|'(?:[^'\\\n]|\\.)*'?|"(?:[^"\\\n]|\\.)*"?|`[^`]*`?|[\w$]+|\\?\S/g
const DEFAULT_EXTENSIONS = ['tsx', 'ts', 'jsx', 'js']

export function nextOptionsIn(source: string): NextOptions {
  const tokens = (source.match(TOKEN) ?? []).filter((token) => !/^\/[/*]/.test(token))
  const values = {
    basePath: literalOption(tokens, 'basePath', ['']),
    pageExtensions: literalOption(tokens, 'pageExtensions', DEFAULT_EXTENSIONS),
  }
  return {
    basePath: values.basePath?.[0] ?? '',
    pageExtensions: values.pageExtensions ?? DEFAULT_EXTENSIONS,
    isStaticExport: literalOption(tokens, 'output', [])?.[0] === 'export',
    computed: (['basePath', 'pageExtensions'] as const).filter((name) => !values[name]),
  }
}

/** Returns the strings of an option, or undefined unless it is set once, and to a literal. */
function literalOption(tokens: string[], name: string, fallback: string[]): string[] | undefined {
  const [at, ...others] = tokens.flatMap((token, index) =>
    // A rewrite or a redirect has `basePath: false` to opt out of it.
    (stringIn(token) ?? token) === name && tokens[index + 2] !== 'false' ? index : [],
  )
  if (at === undefined) return fallback
  if (others.length > 0 || tokens[at + 1] !== ':' || isInSpread(tokens, at)) return undefined
  const end = tokens[at + 2] === '[' ? tokens.indexOf(']', at) : at + 2
  const parts = tokens.slice(at + 2, end + 1).filter((token) => !['[', ',', ']'].includes(token))
  const strings = parts.flatMap((token) => stringIn(token) ?? [])
  const isWhole = [',', '}', 'as'].includes(tokens[end + 1] ?? '')
  return isWhole && strings.length === parts.length ? strings : undefined
}

/** Recognises `...(isStatic && { output: 'export' })`, and the same with `?` or `:`. */
function isInSpread(tokens: string[], at: number): boolean {
  for (let [index, depth] = [at, 0]; index > 0; index--) {
    if (tokens[index] === '}') depth++
    if (tokens[index] === '{' && depth-- === 0)
      return ['&', '?', ':'].includes(tokens[index - 1] ?? '')
  }
  return false
}

function stringIn(token: string): string | undefined {
  return /^['"`][^\\$'"`]*['"`]$/.test(token) ? token.slice(1, -1) : undefined
}
