import type { Word } from '../words.ts'
import type { importEn } from './import-en.ts'

export const importZhCN: Record<keyof typeof importEn, Word> = {
  'csv.choose_file': '选择 CSV 文件',
  'csv.encoding': '字符编码',
  'csv.encoding_hint': '如果预览出现乱码，请更换编码',
  'csv.wrong_encoding':
    '文件不是 {name} 编码，请在上方选择字符编码：简体中文版 Excel 和 WPS 使用 GB18030（GBK），繁体中文版使用 BIG5。也可以另存为 CSV（UTF-8）再导入',
  'csv.row': '第 {n} 行',
  'csv.too_large': '文件超过 {n} MiB，请拆分后再导入',
  'csv.workbook': '这是工作簿文件，请先在表格软件中另存为 CSV（UTF-8）再导入',
  'csv.no_header': '缺少必需的列，请按上方说明添加表头',
  'csv.empty': '文件中只有表头，没有数据',
  'csv.invalid_quote': '引号未闭合或位置不正确',
  'csv.extra_cells': '此行的单元格比表头多，请给包含“{name}”的文本加上英文双引号',
  'csv.totals_row': '“{name}”疑似合计行，已跳过',
}
