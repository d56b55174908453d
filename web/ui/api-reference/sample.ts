// A small OpenAPI document for tests and preview pages.
import type { Document } from './document.ts'

export const sample: Document = {
  info: { title: 'An API', description: 'Each route names the least role that it needs.' },
  paths: {
    '/v1/labels/{label}': {
      put: {
        tags: ['labels'],
        summary: 'Make a label',
        parameters: [
          { name: 'label', in: 'path', required: true, schema: { type: 'string' } },
          { name: 'team', in: 'query', schema: { type: 'string' } },
          { name: 'Idempotency-Key', in: 'header', schema: { type: 'string' } },
        ],
        requestBody: { content: { 'application/json': { schema: { $ref: '#/components/schemas/Label' } } } },
        responses: { 200: { description: 'Done' } },
      },
    },
  },
  components: {
    schemas: {
      Label: {
        type: 'object',
        required: ['colour'],
        properties: {
          note: { type: ['string', 'null'], maxLength: 64, description: 'What it is for' },
          colour: { type: 'string', example: '#0f6b4f' },
          parent: { oneOf: [{ $ref: '#/components/schemas/Label' }, { type: 'null' }] },
        },
      },
      Tree: {
        type: 'object',
        properties: { branches: { type: 'array', items: { $ref: '#/components/schemas/Tree' } } },
      },
      Weight: { type: 'integer', minimum: 1, maximum: 5 },
    },
  },
}
