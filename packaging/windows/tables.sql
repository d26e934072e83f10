-- packaging/build runs these statements on the installer that wixl has made. Each ends with a semicolon.
-- The tables and numbers are those of Microsoft's "Windows Installer Database Tables".

-- The entry in the Start menu. 7 minimizes the console, which the program leaves at once.
INSERT INTO `Shortcut` (`Shortcut`, `Directory_`, `Name`, `Component_`, `Target`, `Arguments`, `Description`, `ShowCmd`, `WkDir`)
  VALUES ('Start', 'ProgramMenuFolder', 'Lockstep', 'Program', '[INSTALLDIR]lockstep.exe', 'launch',
    'Sync folders between machines, with version history', 7, 'LocalAppDataFolder');
INSERT INTO `InstallExecuteSequence` (`Action`, `Sequence`) VALUES ('RemoveShortcuts', 3200);
INSERT INTO `InstallExecuteSequence` (`Action`, `Sequence`) VALUES ('CreateShortcuts', 4500);

-- The user's PATH, so that the commands in Lockstep's advice work.
CREATE TABLE `Environment` (`Environment` CHAR(72) NOT NULL, `Name` CHAR(255) NOT NULL LOCALIZABLE,
  `Value` CHAR(255) LOCALIZABLE, `Component_` CHAR(72) NOT NULL PRIMARY KEY `Environment`);
INSERT INTO `Environment` (`Environment`, `Name`, `Value`, `Component_`) VALUES ('Path', '=-PATH', '[~];[INSTALLDIR]', 'Program');
INSERT INTO `InstallExecuteSequence` (`Action`, `Sequence`) VALUES ('RemoveEnvironmentStrings', 3300);
INSERT INTO `InstallExecuteSequence` (`Action`, `Sequence`) VALUES ('WriteEnvironmentStrings', 5200);

-- Type 66 runs the program Windowless from the Binary table, and ignores its result.
-- These two come before InstallValidate (1400), which looks for files in use.
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('CloseAll', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" service close-all');
INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`) VALUES ('CloseAll', 'Installed OR PREVIOUS', 1380);
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('RemoveAutostart', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" service uninstall');
INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`)
  VALUES ('RemoveAutostart', 'REMOVE = "ALL" AND NOT UPGRADINGPRODUCTCODE', 1390);

-- After a double click, the browser opens. `launch` continues in the background, so the installer does not wait for it.
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('Launch', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" launch');
INSERT INTO `InstallUISequence` (`Action`, `Condition`, `Sequence`) VALUES ('Launch', 'NOT REMOVE', 1310);

-- An unattended upgrade skips InstallUISequence, and must still start what CloseAll has ended.
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('Resume', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" launch --no-browser');
INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`) VALUES ('Resume', 'UILevel < 4 AND NOT REMOVE', 6610);

-- A failed upgrade must also start what CloseAll has ended. Type 1346 is type 66 during a rollback. That runs backwards, so
-- the action comes before RemoveExistingProducts (1550), to find the old program back in its place. Windows allows an
-- action there only if InstallExecute follows it.
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('ResumeAfterRollback', 1346, 'Windowless', '"[INSTALLDIR]lockstep.exe" launch --no-browser');
INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`) VALUES ('ResumeAfterRollback', 'PREVIOUS', 1510);
INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`) VALUES ('InstallExecute', 'PREVIOUS', 1520);

-- An upgrade can also end before there is anything to roll back, as on a full disk. -2 follows Cancel, and -3 a failure.
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('ResumeAfterCancel', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" launch --no-browser');
INSERT INTO `InstallUISequence` (`Action`, `Condition`, `Sequence`) VALUES ('ResumeAfterCancel', 'PREVIOUS AND NOT NEWER', -2);
INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`)
  VALUES ('ResumeAfterFailure', 66, 'Windowless', '"[INSTALLDIR]lockstep.exe" launch --no-browser');
INSERT INTO `InstallUISequence` (`Action`, `Condition`, `Sequence`) VALUES ('ResumeAfterFailure', 'PREVIOUS AND NOT NEWER', -3);
