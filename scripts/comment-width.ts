/**
 * Keeps comments within the width of the code, which the formatter does not do.
 *
 *   node scripts/comment-width.ts            lists the comments that are too wide
 *   node scripts/comment-width.ts --write    wraps them, and lists those that cannot be wrapped
 *
 * Both forms accept file names, and otherwise read every source file of the repository.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { wideCommentLines, wrapComments } from './wrap-comments.ts'

const SOURCES = ['{src,test,bench,scripts,ui,examples}/**/*.{ts,tsx,mjs}', '*.ts']

const args = process.argv.slice(2)
const named = args.filter((word) => word !== '--write')
const files =
  named.length > 0 ? named : globSync(SOURCES, { exclude: ['**/node_modules', '**/dist'] })

for (const file of files) {
  const before = readFileSync(file, 'utf8')
  const text = args.includes('--write') ? wrapComments(file, before) : before
  if (text !== before) writeFileSync(file, text)
  for (const line of wideCommentLines(file, text)) {
    console.log(`${file}:${line}: this comment is wider than the code. Run: npm run lint:fix`)
    process.exitCode = 1
  }
}
