// Creates, edits or deletes one key. A draft survives failed requests, navigation within the page and signing in again.

import {describeError, isUnavailable, needsSignIn} from "./api.js";
import {showDiff} from "./diff.js";
import {$, escapedText, formatId, fromBase64, show, toBase64, unescapedBytes} from "./format.js";
import {askToSignIn} from "./session.js";
import {compareAndSwap} from "./store.js";
import {editableForm, isJsonDocument} from "./text.js";

// {action, pair, form, opener, busy, conflict}. `pair` is the version that the user started from, and `conflict` the one found instead.
let draft = null;
let onWritten = null, onConflict = null;

const hasChanges = () => draft !== null && $("edit-value").value !== draft.form.text;

// `action` is "create", "edit" or "delete". `name` is the key as escapedText() writes it.
export function openEditor(action, name, pair) {
  if (draft?.busy || (hasChanges() && !confirm(`Discard your changes to ${$("edit-key").value}?`))) return;
  const deleting = action === "delete";
  draft = {action, pair, form: editableForm(fromBase64(deleting ? "" : pair?.value)), opener: document.activeElement};
  show("edit-title", {create: "New key", edit: "Edit key", delete: "Delete this key?"}[action]);
  show("save", deleting ? "Delete" : "Save", deleting ? "primary danger" : "primary");
  show("written", "");
  $("edit-key").value = name;
  $("edit-key").readOnly = action !== "create";
  $("edit-value").value = draft.form.text;
  $("edit-value").parentElement.hidden = deleting;
  $("editor").hidden = false;
  clearConflict();
  showDraftNotes();
  $({create: "edit-key", edit: "edit-value", delete: "cancel"}[action]).focus();
}

function closeEditor() {
  draft = null;
  $("editor").hidden = true;
  $("edit-value").value = "";
}

export function closeUnusedEditor() { if (!hasChanges() && !draft?.busy) closeEditor(); }

function showDraftNotes() {
  const {action, pair, form} = draft;
  show("edit-note", [form.note, action === "edit" && pair.lease ? `The key stays on lease ${formatId(pair.lease)}.` : ""].join(" ").trim());
  show("edit-warning", isJsonDocument(form.text) && !isJsonDocument($("edit-value").value) ? "This is no longer a valid JSON document." : "");
}

function clearConflict() {
  $("conflict").hidden = true;
  show("edit-status", "");
}

// Save keeps comparing with the original version, so only the separate button can replace the other change.
function showConflict(current) {
  const {action, pair} = draft, deleting = action === "delete";
  draft.conflict = current;
  const what = !current ? "The key was deleted after you opened it." : !pair ? "The key already exists, with this value:"
    : `The key was changed at revision ${current.mod_revision}, after you opened it:`;
  show("edit-status", `Not ${deleting ? "deleted" : "saved"}. ${what}`, "bad");
  show("edit-note", draft.form.note);
  showDiff($("conflict-diff"), fromBase64(pair?.value), fromBase64(current?.value));
  $("conflict-diff").hidden = !current;
  show("overwrite", current ? `${deleting ? "Delete" : "Overwrite"} revision ${current.mod_revision}` : `Create it again${pair?.lease ? ", without a lease" : ""}`);
  $("overwrite").hidden = !deleting && Boolean(editableForm(fromBase64(current?.value)).refusal);
  $("conflict").hidden = false;
  onConflict();
}

function showWriteError(error) {
  let text = `The request was refused. ${describeError(error)}`;
  if (needsSignIn(error)) {
    askToSignIn();
    $("user").focus();
    text = "The request was refused. Sign in, then try again.";
  } else if (error.code === 7) {
    text += " You need read and write permission for this key.";
  } else if (isUnavailable(error) || /database space exceeded/.test(error.message)) {  // the write that exceeds the quota can be applied
    text = `The change may or may not have been applied. It is safe to try again. ${describeError(error)}`;
  }
  show("edit-status", text, "bad");
}

function setBusy(busy) {
  draft.busy = $("edit-value").readOnly = busy;
  $("edit-key").readOnly = busy || draft.action !== "create";
}

function finishEditing(key, message) {
  const {action} = draft;
  closeEditor();
  onWritten(action, key, message);
}

async function submitDraft(expected) {
  if (draft.busy) return;
  const key = draft.pair?.key ?? toBase64(unescapedBytes($("edit-key").value)), name = escapedText(fromBase64(key));
  const deleting = draft.action === "delete", value = deleting ? null : toBase64(draft.form.encode($("edit-value").value));
  clearConflict();
  show("edit-status", deleting ? "Deleting…" : "Saving…", "note");
  setBusy(true);
  const result = await compareAndSwap(key, expected, value).catch(showWriteError);
  setBusy(false);
  if (!result) return;
  const {succeeded, revision, current} = result;
  if (succeeded) finishEditing(name, `${deleting ? "Deleted" : "Saved"} ${name} at revision ${revision}.`);
  else if (deleting && !current) finishEditing(name, `${name} was already deleted.`);
  else if (current && (current.value ?? "") === value) finishEditing(name, `${name} already has this value, since revision ${current.mod_revision}.`);
  else showConflict(current);
}

function cancelEditing() {
  if (draft.busy) return;
  const {opener} = draft;
  closeEditor();
  opener.focus();
}

// Calls written(action, key, message) when the store has the state that the user asked for, and conflicted() when it has another change.
export function startEditor(written, conflicted) {
  [onWritten, onConflict] = [written, conflicted];
  $("editor").addEventListener("submit", (event) => {
    event.preventDefault();
    submitDraft(draft.pair);
  });
  $("editor").addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      $("editor").requestSubmit();
    } else if (event.key === "Enter" && event.target === $("edit-key")) {
      event.preventDefault();  // it would store an empty value
      $("edit-value").focus();
    } else if (event.key === "Escape" && !hasChanges()) {
      cancelEditing();
    }
  });
  // The second click of a double click would replace a version that the user has had no time to see.
  $("overwrite").addEventListener("click", (event) => { if (event.detail < 2) submitDraft(draft.conflict); });
  $("cancel").addEventListener("click", cancelEditing);
  $("edit-key").addEventListener("input", clearConflict);
  $("edit-value").addEventListener("input", showDraftNotes);
  window.addEventListener("beforeunload", (event) => { if (hasChanges()) event.preventDefault(); });
}
