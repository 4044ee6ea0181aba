type Variables = Readonly<Record<string, string | undefined>>

const BYTE_ORDER_MARK = '\ufeff'

/**
 * Returns the variables that a byte order mark hides, under their intended names. Some Windows
 * editors begin a file with that mark, and `node --env-file` keeps it in the first variable's name.
 * A variable that is also set without the mark is left out, since it takes precedence over a file.
 */
export function hiddenVariables(environment: Variables): Variables {
  const marked = Object.entries(environment).filter(([name]) => name.startsWith(BYTE_ORDER_MARK))
  const named = marked.map(([name, text]) => [name.slice(1), text] as const)
  return Object.fromEntries(named.filter(([name]) => environment[name] === undefined))
}
