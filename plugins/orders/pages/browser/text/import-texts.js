import { texts } from '../../../../../apis/pages/browser/text/texts.js';
import { replacedTexts } from './order-texts.js';

/** @satisfies {import('../../../../../apis/pages/browser/text/texts.js').Texts} */
export const importTexts = {
  ...texts,
  ...replacedTexts,

  'import.title': ['Import orders', 'Importar pedidos'],
  'import.description': [
    'Import a file of orders into this source system.',
    'Importe um arquivo de pedidos para este sistema de origem.',
  ],

  'file.title': ['File', 'Arquivo'],
  'file.into': ['The orders go into {system}.', 'Os pedidos vão para {system}.'],
  'file.choose': ['Choose a file', 'Escolher um arquivo'],
  'file.another': ['Choose another file', 'Escolher outro arquivo'],
  'file.drop': ['or drop it here', 'ou solte-o aqui'],
  'file.formats': [
    'CSV, TSV, JSON or Excel (.xlsx), just as it was exported. You see a preview before anything is imported.',
    'CSV, TSV, JSON ou Excel (.xlsx), exatamente como foi exportado. Você vê uma prévia antes de importar.',
  ],
  'file.reading': ['Reading {file}…', 'Lendo {file}…'],

  'columns.title': ['Columns', 'Colunas'],
  'columns.product': ['Product', 'Produto'],
  'columns.price': ['Price', 'Preço'],
  'columns.created_at': ['Order date', 'Data do pedido'],
  'columns.security_check': ['Security check', 'Verificação de segurança'],
  'columns.key': ['Order number', 'Número do pedido'],
  'columns.key.hint': [
    'Select a column that is unique to each row, and rows that you imported before are not imported again.',
    'Selecione uma coluna única em cada linha, e as linhas já importadas não serão importadas de novo.',
  ],
  'columns.choose': ['Select a column', 'Selecione uma coluna'],
  'columns.none': ['None', 'Nenhuma'],
  'columns.now': ['None: time of the import', 'Nenhuma: hora da importação'],

  'reading.title': ['How the file was read', 'Como o arquivo foi lido'],
  'reading.choose': ['Select', 'Selecione'],
  'reading.encoding': ['Encoding', 'Codificação'],
  'reading.delimiter': ['Column separator', 'Separador de colunas'],
  'reading.delimiter.comma': ['Comma', 'Vírgula'],
  'reading.delimiter.semicolon': ['Semicolon', 'Ponto e vírgula'],
  'reading.delimiter.bar': ['Vertical bar', 'Barra vertical'],
  'reading.delimiter.tab': ['Tab', 'Tabulação'],
  'reading.quotes': ['Quotation marks', 'Aspas'],
  'reading.quotes.double': ['Enclose texts', 'Envolvem os textos'],
  'reading.quotes.none': ['Part of the text', 'Fazem parte do texto'],
  'reading.decimal': ['Decimal separator', 'Separador decimal'],
  'reading.decimal.comma': ['Comma: 1.234,50', 'Vírgula: 1.234,50'],
  'reading.decimal.point': ['Point: 1,234.50', 'Ponto: 1,234.50'],
  'reading.dates': ['Dates', 'Datas'],
  'reading.dates.dmy': ['Day first: 31/12/2026', 'Dia primeiro: 31/12/2026'],
  'reading.dates.mdy': ['Month first: 12/31/2026', 'Mês primeiro: 12/31/2026'],

  'preview.title': ['Preview', 'Prévia'],
  'preview.rows': ['{n} {order|orders} to import', '{n} {pedido|pedidos} para importar'],
  'preview.first': ['The first rows of the file:', 'As primeiras linhas do arquivo:'],
  'preview.line': ['Line', 'Linha'],
  'preview.import': ['Import {n} {order|orders}', 'Importar {n} {pedido|pedidos}'],
  'preview.nothing': ['There is nothing to import.', 'Não há nada para importar.'],
  'rows.rejected': ['{n} {row|rows} rejected', '{n} {linha rejeitada|linhas rejeitadas}'],
  'rows.rejected.first': ['Only the first {n} are listed.', 'Só as primeiras {n} estão na lista.'],
  'rows.already': ['{n} {row|rows} imported before', '{n} {linha já importada|linhas já importadas}'],

  'importing.title': ['Import', 'Importação'],
  'importing.sending': ['Uploading the file…', 'Enviando o arquivo…'],
  'importing.rows': ['{n} {order|orders} imported so far', '{n} {pedido importado|pedidos importados} até agora'],
  'importing.done': ['{n} {order|orders} imported', '{n} {pedido importado|pedidos importados}'],
  'importing.failed': [
    'The import was interrupted: {why} Try again to continue where it stopped. No row is imported twice.',
    'A importação foi interrompida: {why} Tente de novo para continuar de onde parou. Nenhuma linha é importada duas vezes.',
  ],
  'importing.again': ['Try again', 'Tentar de novo'],
  'publish.next': [
    'The orders are in this source system. Publish them to have them processed.',
    'Os pedidos estão neste sistema de origem. Publique-os para que sejam processados.',
  ],
  'publish.now': ['Publish now', 'Publicar agora'],
  'publish.running': ['Publishing: {n} {order|orders} so far', 'Publicando: {n} {pedido|pedidos} até agora'],
  'publish.all': ['All orders of this source are published.', 'Todos os pedidos desta origem estão publicados.'],
  'publish.failed': ['Publishing failed: {why}', 'A publicação falhou: {why}'],
};
/** @typedef {typeof importTexts} ImportTexts */
