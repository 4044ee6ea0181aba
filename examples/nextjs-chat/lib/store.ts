import { DatabaseSync } from 'node:sqlite'
import type { ChatStore } from 'mpreg/ai'

/** Keeps the chats in a file. Several servers need a table in a database that they share. */
export function openStore(): ChatStore {
  const db = new DatabaseSync('chats.db')
  db.exec('CREATE TABLE IF NOT EXISTS chat (owner, id, json, PRIMARY KEY (owner, id))')
  return {
    load({ userId, chatId }) {
      const row = db.prepare('SELECT json FROM chat WHERE owner = ? AND id = ?').get(userId, chatId)
      return row && JSON.parse(String(row.json))
    },
    save: ({ userId, chatId }, chat) =>
      db.prepare('REPLACE INTO chat VALUES (?, ?, ?)').run(userId, chatId, JSON.stringify(chat)),
  }
}
