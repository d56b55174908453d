// Builds the committed web/dist: the pages, the loader, their compressed variants, and the asset table that the binary
// embeds. The output is reproducible from the sources and the lockfile. `--check` verifies that web/dist is up to date.
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { extname, join, resolve } from 'node:path'
import { gzipSync } from 'fflate'
import { build } from 'vite'

// The output of Node's own brotli and zlib varies by version, so use packages that the lockfile pins.
const brotli = createRequire(import.meta.url)('brotli-wasm')

const WEB = resolve(import.meta.dirname, '..')
const DIST = join(WEB, 'dist')
const TABLE = 'assets.in'
const PAGES = ['widget', 'console', 'admin', 'admin/preview', 'cluster', 'docs', 'demo']
const TYPES = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.webp': 'image/webp',
  '.woff2': 'font/woff2',
  '.wasm': 'application/wasm',
}
const COMPRESSIBLE = new Set(['.html', '.js', '.css', '.json', '.svg', '.wasm'])
/** A compressed variant is kept only if it saves at least this fraction of the size. */
const SAVED_SHARE_MIN = 0.1

const filesIn = directory =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .sort()

/** Writes `file.br` and `file.gz` next to the file, and returns the extensions that were written. */
function compress(outDir, file) {
  const bytes = readFileSync(join(outDir, file))
  const variants = { br: brotli.compress(bytes, { quality: 11 }), gz: gzipSync(bytes, { level: 9, mtime: 0 }) }
  return Object.entries(variants).flatMap(([extension, compressed]) => {
    if (compressed.length > bytes.length * (1 - SAVED_SHARE_MIN)) return []
    writeFileSync(join(outDir, `${file}.${extension}`), compressed)
    return [extension]
  })
}

/** Returns the file's row of the asset table, as Rust code. See web/src/lib.rs. */
function row(outDir, file) {
  const extension = extname(file)
  const type = TYPES[extension]
  if (!type) throw new Error(`${file}: add its extension to TYPES in scripts/build.mjs`)
  const variants = COMPRESSIBLE.has(extension) ? compress(outDir, file) : []
  const compressed = variant => (variants.includes(variant) ? `Some(include_bytes!("${file}.${variant}"))` : 'None')
  const hash = createHash('sha256')
    .update(readFileSync(join(outDir, file)))
    .digest('hex')
    .slice(0, 16)
  return `    ("/${file}", "${type}", "\\"${hash}\\"", include_bytes!("${file}"), ${compressed('br')}, ${compressed('gz')}),\n`
}

async function buildInto(outDir) {
  const quiet = { logLevel: 'warn' }
  for (const page of PAGES) {
    // Build each page separately, so that it loads only the code that it needs, in fewer chunks.
    const input = { [page.replace('/', '-')]: join(WEB, page, 'index.html') }
    await build({ ...quiet, configFile: join(WEB, 'vite.config.ts'), build: { outDir, rolldownOptions: { input } } })
  }
  for (const script of ['loader', 'loader/launcher', 'console/notifications']) {
    await build({ ...quiet, configFile: join(WEB, script, 'vite.config.ts'), build: { outDir } })
  }
  // Installed apps keep the URLs of the manifest and its icons, so their names have no hash.
  for (const path of ['console/manifest.json', 'console/icons']) {
    cpSync(join(WEB, path), join(outDir, path), { recursive: true })
  }
  const rows = filesIn(outDir).map(file => row(outDir, file))
  writeFileSync(join(outDir, TABLE), `// Written by scripts/build.mjs.\n&[\n${rows.join('')}]\n`)
}

function differences(fresh, committed) {
  const names = new Set([...filesIn(fresh), ...filesIn(committed)])
  const read = (directory, file) => {
    try {
      return readFileSync(join(directory, file))
    } catch {
      return Buffer.alloc(0)
    }
  }
  return [...names].filter(file => !read(fresh, file).equals(read(committed, file)))
}

const fresh = mkdtempSync(join(tmpdir(), 'everdesk-web-'))
try {
  await buildInto(fresh)
  if (process.argv.includes('--check')) {
    const changed = differences(fresh, DIST)
    if (changed.length) {
      console.error(`web/dist is out of date; run \`make web\` and commit it:\n  ${changed.join('\n  ')}`)
      process.exitCode = 1
    }
  } else {
    rmSync(DIST, { recursive: true, force: true })
    mkdirSync(DIST)
    for (const name of readdirSync(fresh)) cpSync(join(fresh, name), join(DIST, name), { recursive: true })
  }
} finally {
  rmSync(fresh, { recursive: true, force: true })
}
