/**
 * Recognises the commonest edit of a test file, after which its released tests still run as they
 * were.
 */
import { parseSync } from 'oxc-parser'

/**
 * Returns whether two modules differ only in comments, layout, and new tests, imports, functions
 * and types.
 */
export function onlyAddsTests(released: string, today: string): boolean {
  const [old, now] = [parseSync('released.ts', released), parseSync('today.ts', today)]
  return old.errors.length + now.errors.length === 0 && keeps(old.program, now.program, today)
}

type SyntaxNode = Readonly<Record<string, unknown>>

const isNode = (value: unknown): value is SyntaxNode => typeof value === 'object' && value !== null

function keeps(old: unknown, now: unknown, source: string): boolean {
  if (Array.isArray(old) && Array.isArray(now)) {
    let kept = 0
    for (const node of now) {
      if (kept < old.length && keeps(old[kept], node, source)) kept++
      else if (!isNode(node) || !isAddition(node, source)) return false
    }
    return kept === old.length
  }
  if (!isNode(old) || !isNode(now)) return old === now
  return Object.keys({ ...old, ...now }).every(
    (key) => key === 'start' || key === 'end' || keeps(old[key], now[key], source),
  )
}

function isAddition({ type, start, end }: SyntaxNode, source: string): boolean {
  const text = source.slice(Number(start), Number(end))
  if (type === 'ImportSpecifier') return true
  if (type === 'ImportDeclaration') return !/^import ['"]/.test(text)
  if (type === 'ExpressionStatement')
    return /^(it|describe)[.(]/.test(text) && !/\.only\b/.test(text)
  // A nested function could shadow one that the released tests call.
  const isTopLevel = start === 0 || source[Number(start) - 1] === '\n'
  return isTopLevel && /^(export )?(async )?(function|interface|type)\b/.test(text)
}
