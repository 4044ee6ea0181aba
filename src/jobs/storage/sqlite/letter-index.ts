/**
 * Reads dead letters, and indexes those that their node does not keep in memory. The index is not
 * part of the versioned file format. A letter that is missing from it is indexed at the next start,
 * and a trigger removes the entries of a deleted letter, whichever release deletes it.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import {
  type IndexedLetter,
  LETTERS_AT_ONCE,
  type LetterKeys,
  type LetterQuery,
  type StoredLetter,
} from '../queue-store.ts'

/** The replace key is stored as a JSON string, because it may contain U+0000. */
export const LETTER_KEY_TABLE = `
  CREATE TABLE IF NOT EXISTS letter_key (
    id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, name TEXT NOT NULL, replace_key TEXT
  ) STRICT;
  CREATE INDEX IF NOT EXISTS letter_name ON letter_key (queue, name);
  CREATE INDEX IF NOT EXISTS letter_replaced ON letter_key (queue, replace_key)
    WHERE replace_key IS NOT NULL`

const TABLES = `
  ${LETTER_KEY_TABLE};
  CREATE TABLE IF NOT EXISTS letter_tag (
    id INTEGER NOT NULL, queue INTEGER NOT NULL, term TEXT NOT NULL, death INTEGER NOT NULL,
    PRIMARY KEY (id, term)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS letter_tag_term ON letter_tag (queue, term, death);
  CREATE TRIGGER IF NOT EXISTS letter_deleted AFTER DELETE ON letter BEGIN
    DELETE FROM letter_key WHERE id = OLD.id;
    DELETE FROM letter_tag WHERE id = OLD.id;
  END`

const INDEXED = 'id, letter.death, letter, name, replace_key AS replaceKey'
const BY_KEY = `SELECT ${INDEXED} FROM letter_key CROSS JOIN letter USING (id)
  WHERE letter_key.queue = ?`

const STATEMENTS = {
  page: `SELECT ${INDEXED}, CASE WHEN name IS NULL THEN body END AS body
    FROM letter LEFT JOIN letter_key USING (id)
    WHERE letter.queue = ? AND death > ? ORDER BY death LIMIT ${LETTERS_AT_ONCE}`,
  all: `SELECT ${INDEXED} FROM letter CROSS JOIN letter_key USING (id)
    WHERE letter.queue = ? AND death > ? ORDER BY death LIMIT ${LETTERS_AT_ONCE}`,
  byName: `${BY_KEY} AND name IN (SELECT value FROM json_each(?)) ORDER BY death`,
  byReplaceKey: `${BY_KEY} AND replace_key = ? ORDER BY death`,
  byTerms: `SELECT ${INDEXED} FROM letter_tag tag INDEXED BY letter_tag_term
      CROSS JOIN letter_key USING (id) CROSS JOIN letter USING (id)
    WHERE tag.queue = ? AND term = ? AND tag.death > ? AND NOT EXISTS (
      SELECT 1 FROM json_each(?) other WHERE NOT EXISTS (
        SELECT 1 FROM letter_tag WHERE letter_tag.id = tag.id AND term = other.value))
    ORDER BY tag.death LIMIT ${LETTERS_AT_ONCE}`,
  addKey: 'INSERT OR REPLACE INTO letter_key SELECT id, queue, ?, ? FROM letter WHERE id = ?',
  addTag: 'INSERT OR IGNORE INTO letter_tag SELECT id, queue, ?, death FROM letter WHERE id = ?',
  body: 'SELECT body FROM letter WHERE id = ? AND queue = ?',
  missing: `SELECT value FROM json_each(?)
    WHERE NOT EXISTS (SELECT 1 FROM letter WHERE letter.id = value)`,
}

type Columns = Record<string, unknown>

export class LetterIndex {
  readonly #sql

  constructor(db: DatabaseSync) {
    db.exec(TABLES)
    this.#sql = prepared(db, STATEMENTS)
  }

  /** The page ends with the letter whose body reaches the limit. */
  page(queue: number, after: number, charactersMax: number): StoredLetter[] {
    const letters: StoredLetter[] = []
    let characters = 0
    for (const row of this.#sql.page.iterate(queue, after)) {
      const { body, death, id, letter } = row
      letters.push(body === null ? indexedOf(row) : ({ id, death, letter, body } as StoredLetter))
      characters += (body as string | null)?.length ?? 0
      if (characters >= charactersMax) break
    }
    return letters
  }

  /** Returns false if there is no such letter. */
  add({ id, name, replaceKey, terms }: LetterKeys): boolean {
    for (const term of terms) this.#sql.addTag.run(term, id)
    const key = replaceKey === null ? null : JSON.stringify(replaceKey)
    return this.#sql.addKey.run(name, key, id).changes > 0
  }

  find(queue: number | null, query: LetterQuery): IndexedLetter[] {
    return this.#rows(queue, query).map(indexedOf)
  }

  #rows(queue: number | null, query: LetterQuery): Columns[] {
    const { all, byName, byReplaceKey, byTerms } = this.#sql
    if ('names' in query) return byName.all(queue, JSON.stringify(query.names))
    if ('replaceKey' in query) return byReplaceKey.all(queue, JSON.stringify(query.replaceKey))
    const [first, ...others] = query.terms
    return first === undefined
      ? all.all(queue, query.after)
      : byTerms.all(queue, first, query.after, JSON.stringify(others))
  }

  body(queue: number | null, id: number): string | undefined {
    return this.#sql.body.get(id, queue)?.body as string | undefined
  }

  missing(ids: readonly number[]): number[] {
    return this.#sql.missing.all(JSON.stringify(ids)).map(({ value }) => Number(value))
  }
}

function indexedOf({ death, id, letter, name, replaceKey }: Columns): IndexedLetter {
  const key = replaceKey === null ? null : JSON.parse(replaceKey as string)
  return { id, death, letter, name, replaceKey: key } as IndexedLetter
}
