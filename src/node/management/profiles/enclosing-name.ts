/**
 * Names an anonymous function after the code around it. Its caller in a profile cannot tell,
 * because V8 leaves inlined functions out of the stacks of allocations. Like the headers of a diff,
 * this relies on indentation instead of parsing.
 */

export const ANONYMOUS = '(anonymous)'

const DECLARATIONS = [
  /\.(?:register|consume|subscribe|workflow|step)(?:<[^(]*>)?\(\s*['"]([^'"]+)['"]/,
  /\bfunction[\s*]+([\w$]+)/,
  /([\w$]+) ?[=:] ?(?:async )?(?:function\b|\(.*=>|[\w$]+ ?=>)/,
  /^\s*(?:\w+ )*(?!(?:if|for|while|switch|catch|function)\b)([\w$#]+)\([^()]*\)[^=()]*\{\s*$/,
]
/** A longer line is minified, and holds many functions. */
const LINE_CHARACTERS_MAX = 300
const LINES_MAX = 500

/** Takes the place where the function starts, counted from 0. */
export function enclosingName(
  lines: readonly string[],
  line: number,
  column: number,
): string | undefined {
  let depth = Number.POSITIVE_INFINITY
  for (let at = line; at >= Math.max(0, line - LINES_MAX) && depth > 0; at--) {
    const whole = lines[at] ?? ''
    if (whole.length > LINE_CHARACTERS_MAX) return undefined
    const indentation = whole.search(/\S/)
    // A list of parameters that spans several lines ends as deep as it began.
    if (indentation < 0 || indentation >= depth || /^\s*[)}]/.test(whole)) continue
    depth = indentation
    const text = at === line ? whole.slice(0, column) : whole
    const name = DECLARATIONS.map((form) => form.exec(text)?.[1]).find(Boolean)
    if (name !== undefined) return name
  }
  return undefined
}
